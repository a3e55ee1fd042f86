/**
 * Tracks the failed tries of one request. Decides whether another try could succeed, and which failure
 * to report if all tries fail.
 */
import type { TryFailure } from "../transport/classify.ts";

/** No node returned a definitive response. `message` gives the reason as a sentence fragment. */
export class NoResponse extends Error {
  override readonly name = "NoResponse";
  readonly failure: TryFailure;
  /** The origins of the nodes that were tried, sorted. */
  readonly tried: readonly string[];
  /** True if a node may have executed the request. If false, the request had no effect and never will. */
  readonly isInDoubt: boolean;
  /** True if a node queued the request and then failed, and no other node responded afterwards. */
  readonly wasQueued: boolean;

  constructor(
    failure: TryFailure,
    tried: readonly string[],
    known: Pick<NoResponse, "isInDoubt" | "wasQueued">,
  ) {
    super(failure.text);
    this.failure = failure;
    this.tried = tried;
    this.isInDoubt = known.isInDoubt;
    this.wasQueued = known.wasQueued;
  }
}

/** Formats the reason for the failure as the first part of a user-facing message. */
export function formatNoResponse({ failure, tried }: NoResponse): string {
  const { kind, text, code } = failure;
  if (kind === "foreign" || code === "tls-required") return text;
  if (kind === "responded") return `the cluster is currently unavailable: ${text} Tried: ${tried.join(", ")}`;
  if (kind === "untrusted") return `no request was sent: ${text}`;
  return `no node is responding (${text}); tried: ${tried.join(", ")}`;
}

/** Error codes that guarantee that the request had no effect. */
const noEffectCodes: ReadonlySet<unknown> = new Set([
  "no-leader",
  "overloaded",
  "request-timeout",
  "shutting-down",
  "tls-required",
]);

export class RequestFailures {
  count = 0;
  /** True once a node has responded or accepted a connection, which shows that the cluster is running. */
  isAnyReached = false;
  /** True if a node queued the request and then failed. */
  wasQueued = false;
  /** True if a node may have executed one of the failed tries, or may still do so. */
  isInDoubt = false;
  /** Origins that would fail the same way on every retry. */
  #permanentlyFailed: Set<string> | undefined;
  /** Origins where nothing listens. */
  #refused: Set<string> | undefined;
  /** The last failure of each kind. */
  readonly #last: Partial<Record<"response" | "permanent" | "complete", TryFailure>> = {};

  /**
   * Records a failure. `isCutShort` is true if the try had a shorter timeout than usual.
   * `hasResponded` is true if any node has ever responded to this client.
   */
  add(
    origin: string,
    failure: TryFailure,
    { isCutShort, hasResponded }: Readonly<Record<"isCutShort" | "hasResponded", boolean>>,
  ): void {
    const { kind } = failure;
    const last = this.#last;
    this.count++;
    this.isInDoubt ||= mayHaveHappened(failure, hasResponded);
    // Keep a member's response in preference to one from a node that is still waiting to join, because that
    // node knows nothing about the cluster.
    if (kind === "responded" && (last.response?.isOutside !== false || failure.isOutside !== true))
      last.response = failure;
    // A try that was cut short by the request deadline is less informative than the previous try.
    // So is a refused connection after a proxy's response: the proxy may be the only route to the nodes.
    const isBehindProxy = kind === "refused" && last.complete?.kind === "foreign";
    if ((kind !== "late" || !isCutShort) && !isBehindProxy) last.complete = failure;
    // Before the first response, a TLS error or a foreign response probably means that the CA or the address
    // is wrong. Once a node has responded, the cause may be certificate rotation or a proxy's own failure.
    if (failure.isPermanent === true || ((kind === "foreign" || kind === "untrusted") && !hasResponded)) {
      this.#permanentlyFailed = new Set(this.#permanentlyFailed).add(origin);
      last.permanent = failure;
    } else if (kind === "refused") this.#refused = new Set(this.#refused).add(origin);
    else this.isAnyReached = true;
  }

  /** If the only nodes that listen lack TLS, those that are down are not worth waiting for. */
  haveAllFailedPermanently(endpoints: readonly string[]): boolean {
    const down = this.#last.permanent?.lacksTls === true ? this.#refused : undefined;
    return endpoints.every((origin) => this.#permanentlyFailed?.has(origin) || down?.has(origin));
  }

  /** Returns the most informative failure. A node's response is preferred to a connection error. */
  mostInformative(): TryFailure | undefined {
    const { response, permanent, complete } = this.#last;
    return response ?? (this.isAnyReached ? undefined : permanent) ?? complete;
  }

  toError(failure: TryFailure, tried: Iterable<string>): NoResponse {
    return new NoResponse(failure, [...tried].sort(), {
      isInDoubt: this.isInDoubt,
      wasQueued: this.wasQueued,
    });
  }
}

/** Returns false if no node received the request, or if the response guarantees that it had no effect. */
function mayHaveHappened({ kind, code, status = 0, isUnsent }: TryFailure, hasResponded: boolean): boolean {
  if (isUnsent === true) return false;
  // A proxy that returns its own error may still have forwarded the request to a node.
  const isGateway = kind === "foreign" && (hasResponded || status >= 500);
  return (
    kind === "late" || kind === "broken" || isGateway || (kind === "responded" && !noEffectCodes.has(code))
  );
}
