/** A transaction that is open for less than this is not reported. */
const reportedFromSeconds = 120;

/**
 * Measures for how long an open transaction that has written has kept the commit horizon from advancing. Count deltas
 * are not folded and low-water marks do not move meanwhile. Requests are still answered, so this is a warning.
 */
export class CommitHorizonLag {
  readonly #onChange: (lagSeconds: number, isBehind: boolean) => void;
  #lagSeconds = 0;
  #isBehind = false;
  #ranAtMs = performance.now();

  /** @param onChange called when the horizon falls behind, and when it has caught up */
  constructor(onChange: (lagSeconds: number, isBehind: boolean) => void) {
    this.#onChange = onChange;
  }

  /** Called after each run that advanced the horizon or tried to. */
  record(lagSeconds: number): void {
    this.#ranAtMs = performance.now();
    const wasBehind = this.#isBehind;
    this.#isBehind = lagSeconds >= reportedFromSeconds;
    if (this.#isBehind !== wasBehind) {
      this.#onChange(this.#isBehind ? lagSeconds : this.#lagSeconds, this.#isBehind);
    }
    this.#lagSeconds = lagSeconds;
  }

  get lagSeconds(): number {
    return this.#lagSeconds;
  }

  /** Returns warnings for the health check. */
  warnings(): string[] {
    const silentSeconds = (performance.now() - this.#ranAtMs) / 1_000;
    if (silentSeconds >= reportedFromSeconds) {
      return [
        `This server has not tried to fold count deltas and move low-water marks for ${Math.round(silentSeconds)} s.`,
      ];
    }
    return this.#isBehind
      ? [
          `An open transaction has kept count deltas from being folded and low-water marks from moving for ${Math.round(this.#lagSeconds)} s. \`trunkline doctor\` finds it.`,
        ]
      : [];
  }
}
