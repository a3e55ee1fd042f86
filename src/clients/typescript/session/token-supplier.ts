/**
 * Caches the token from an application's function. The function is called again after a node has rejected the
 * token, and in the background before a JWT expires. Requests trigger that refresh, so an idle client needs no
 * timer, and a session's keepalives keep its token fresh.
 */
import { errorMessageOf } from "../../../base/error-message.ts";
import { parseObject } from "../../../base/json.ts";
import { checkedToken, type TokenSource } from "../transport/credentials.ts";
import { type ClientHost, machineHost } from "../transport/host.ts";
import { TokenFallback } from "../transport/token-fallback.ts";
import { UnavailableError } from "../values/errors.ts";
import { warnOnce } from "../values/warn-once.ts";

const callMsMax = 10_000;
/** Limits the calls while the function fails or keeps returning a JWT that is about to expire. */
const refreshPauseMsMin = 1_000;
const expiredPauseMs = 5_000;

type Supply = () => string | Promise<string>;

export function createTokenSource(supply: Supply, initial?: string, host = machineHost): TokenSource {
  return new SuppliedToken(supply, initial, host);
}

class SuppliedToken implements TokenSource {
  current: string | undefined;
  readonly fallback = new TokenFallback();
  readonly #supply: Supply;
  readonly #host: ClientHost;
  /** The call that concurrent refreshes share. It is dropped once one of them has timed out. */
  #pending: Promise<void> | undefined;
  #calls = 0;
  /** The number of the call that returned `current`. */
  #currentCall = 0;
  /** On the wall clock, like a JWT's `exp`. */
  #refreshAtMs = Infinity;

  constructor(supply: Supply, initial: string | undefined, host: ClientHost) {
    this.#supply = supply;
    this.#host = host;
    this.current = initial;
    this.#scheduleRefresh();
  }

  maybeRefresh(): void {
    if (this.#pending !== undefined || this.#refreshAtMs === Infinity) return;
    if (this.#host.readClocks().wallMs >= this.#refreshAtMs) void this.#wait(callMsMax, true);
  }

  refresh(timeoutMs = callMsMax): Promise<void> {
    return this.#wait(Math.min(timeoutMs, callMsMax), false);
  }

  async #wait(timeoutMs: number, isBackground: boolean): Promise<void> {
    const pending = (this.#pending ??= this.#call());
    let cancelTimer = (): void => undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        const giveUp = (): void =>
          reject(new UnavailableError("the `token` function did not return in time"));
        cancelTimer = this.#host.after(timeoutMs, giveUp, isBackground);
        pending.then(resolve, reject);
      });
    } catch (error) {
      if (this.current === undefined) throw error;
      warnOnce(`the \`token\` function failed, so the last token stays in use: ${errorMessageOf(error)}`);
    } finally {
      cancelTimer();
      if (this.#pending === pending) this.#pending = undefined;
      this.#scheduleRefresh();
    }
  }

  async #call(): Promise<void> {
    const call = ++this.#calls;
    const supply = this.#supply;
    const token = checkedToken((await supply()).trim(), "the `token` function's result");
    // A result that comes after its deadline still counts, unless a later call has returned first.
    if (call < this.#currentCall) return;
    this.#currentCall = call;
    this.current = token;
    this.#scheduleRefresh();
  }

  #scheduleRefresh(): void {
    const { wallMs } = this.#host.readClocks();
    const leftMs = expiryMsOf(this.current) - wallMs;
    this.#refreshAtMs =
      wallMs + (leftMs > 0 ? Math.max(refreshPauseMsMin, (leftMs * 2) / 3) : expiredPauseMs);
  }
}

/** Returns a JWT's `exp`, or Infinity for any other token. */
function expiryMsOf(token = ""): number {
  const [, payload = ""] = token.split(".");
  const { exp }: { readonly exp?: unknown } = parseObject(Buffer.from(payload, "base64url").toString()) ?? {};
  return typeof exp === "number" ? exp * 1_000 : Infinity;
}
