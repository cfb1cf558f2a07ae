// Has no imports, because the console's browser code depends on it.

export const backlogStates = ['visible', 'in_flight', 'delayed'] as const;
export const outcomes = ['deleted', 'discarded', 'expired'] as const;
export const filterStates = [...backlogStates, 'retrying', 'archived', ...outcomes] as const;
