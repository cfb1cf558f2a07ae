/** Other products in a benchmark. One that fails is reported and left out; a failure of our own ends the run. */
export class Peers {
  readonly #ours: readonly string[];
  readonly #failures = new Map<string, string>();

  /** @param ours the contenders that are not peers */
  constructor(ours: readonly string[]) {
    this.#ours = ours;
  }

  /** Runs a contender's turn. Returns undefined for a peer that fails, or has failed before. */
  async attempt<Result>(name: string, work: () => Promise<Result>): Promise<Result | undefined> {
    if (this.#failures.has(name)) {
      return undefined;
    }
    try {
      return await work();
    } catch (error) {
      if (this.#ours.includes(name)) {
        throw error;
      }
      const reason = error instanceof Error ? error.message : String(error);
      this.#failures.set(name, reason.replaceAll(/\s+/g, ' ').slice(0, 200));
      return undefined;
    }
  }

  get failed(): string[] {
    return [...this.#failures.keys()];
  }

  get notes(): string[] {
    return [...this.#failures].map(([name, reason]) => `${name} failed and is left out: ${reason}`);
  }
}
