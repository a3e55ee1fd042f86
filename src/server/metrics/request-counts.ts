/**
 * Counts requests by access token, in bounded memory (the Misra-Gries summary). The counts are exact for up to
 * `namesMax` tokens. Beyond that, each is too low by less than the total divided by `namesMax`, and never too high.
 */

export const namesMax = 256;

export class RequestCounts {
  total = 0;
  readonly byToken = new Map<string, number>();

  /** `token` is the name of the caller's access token, if it has one. */
  add(token: string | undefined): void {
    this.total++;
    if (token === undefined) return;
    const count = this.byToken.get(token) ?? 0;
    if (count > 0 || this.byToken.size < namesMax) this.byToken.set(token, count + 1);
    else this.#decrementAll();
  }

  /** Each step undoes an earlier increment, so the amortized cost per request is constant. */
  #decrementAll(): void {
    for (const [token, count] of this.byToken)
      if (count > 1) this.byToken.set(token, count - 1);
      else this.byToken.delete(token);
  }
}
