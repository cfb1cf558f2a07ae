/** The pauses of a modeled queue's groups. Times are in milliseconds. */
export class GroupPauses {
  readonly #endsAtMs = new Map<string | null, number>();

  has(group: string | null, nowMs: number): boolean {
    return (this.#endsAtMs.get(group) ?? 0) > nowMs;
  }

  /** Returns when the group's last pause ends. */
  pause(group: string, seconds: number | null, nowMs: number): Date | null {
    const wantedMs = nowMs + (seconds ?? Number.POSITIVE_INFINITY) * 1000;
    const endsAtMs = Math.max(this.#endsAtMs.get(group) ?? 0, wantedMs);
    this.#endsAtMs.set(group, endsAtMs);
    return Number.isFinite(endsAtMs) ? new Date(endsAtMs) : null;
  }

  /** Returns whether the group was paused. */
  resume(group: string, nowMs: number): boolean {
    const wasPaused = this.has(group, nowMs);
    this.#endsAtMs.delete(group);
    return wasPaused;
  }
}
