/** Counts the requests that the server works on, also those whose client has hung up. */
export class ActiveRequests {
  #count = 0;
  #none: PromiseWithResolvers<void> | undefined;

  begin(): void {
    this.#count += 1;
  }

  end(): void {
    this.#count -= 1;
    if (this.#count === 0) {
      this.#none?.resolve();
    }
  }

  /** Resolves when the server works on no request. The database connections may be closed then. */
  async finish(): Promise<void> {
    if (this.#count > 0) {
      this.#none = Promise.withResolvers();
      await this.#none.promise;
    }
  }
}
