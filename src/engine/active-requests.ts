/** Counts the requests that the server works on, also those whose client has hung up. */
export class ActiveRequests {
  #count = 0;
  #whenNone: (() => void) | undefined;

  begin(): void {
    this.#count += 1;
  }

  end(): void {
    this.#count -= 1;
    if (this.#count === 0) {
      this.#whenNone?.();
    }
  }

  /** Resolves when the server works on no request. The database connections may be closed then. */
  async finish(): Promise<void> {
    if (this.#count > 0) {
      await new Promise<void>((resolve) => {
        this.#whenNone = resolve;
      });
    }
  }
}
