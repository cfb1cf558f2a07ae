/** A policy's size limits its cost, except that variables and multivalued keys let a request multiply it. */
const maxExtraCharacters = 32_768;

/** Limits the comparisons that one request can add to the evaluation of one policy. */
export class Budget {
  #remaining = maxExtraCharacters;

  get isExhausted(): boolean {
    return this.#remaining < 0;
  }

  /** Returns false if the work must be skipped, in which case the request is denied. */
  spend(characters: number): boolean {
    this.#remaining -= characters;
    return !this.isExhausted;
  }
}
