/**
 * Chooses the node for a request's next attempt: either the leader that a redirect points to, or the next
 * endpoint in round-robin order.
 */
import type { Attempt, AttemptFailure } from "./attempt.ts";

const redirectsMax = 5;

export class RequestRoute {
  /** The node that the current attempt is sent to. */
  origin: string;
  readonly tried = new Set<string>();
  /** The last node that was chosen by round-robin rather than by a redirect. */
  #turn: string;
  /** The nodes that have redirected the request since the last call to `rotate`, in order. */
  #redirectedBy: string[] = [];

  /** True if the current attempt should ask a follower to proxy the request. */
  passOn: boolean;
  /** The nodes that this request could not reach. */
  readonly #unreachable = new Set<string>();

  constructor(origin: string, passOn = false) {
    this.passOn = passOn;
    this.origin = origin;
    this.#turn = origin;
  }

  /**
   * If the result is a redirect that can be followed, follows it and returns undefined. Otherwise returns why
   * the attempt failed.
   */
  follow(result: Exclude<Attempt, { readonly kind: "response" }>): AttemptFailure | undefined {
    const { origin } = this;
    const via = this.#redirectedBy.at(-1);
    const isRedirect = result.kind === "redirect";
    const isDowngrade = isRedirect && isLessSecure(result.origin, origin);
    // This client cannot reach the leader, but the follower may be able to, so ask it to proxy the request. A
    // second redirect means that the follower cannot proxy.
    if (isRedirect && !this.passOn && this.#unreachable.has(result.origin)) {
      this.passOn = true;
      return undefined;
    }
    this.passOn = false;
    if (!isRedirect && ["late", "refused", "broken"].includes(result.failure.kind))
      this.#unreachable.add(origin);
    if (isRedirect && !isDowngrade && this.#redirectedBy.length < redirectsMax) {
      this.#redirectedBy.push(origin);
      this.origin = result.origin;
      return undefined;
    }
    this.#redirectedBy = [];
    const failure = isDowngrade
      ? downgrade(origin, result.origin)
      : isRedirect
        ? redirectLoop(origin)
        : result.failure;
    return via === undefined || failure.isUnsent !== true ? failure : unreachedLeader(failure, via, origin);
  }

  /**
   * Moves to the next endpoint, so that a request eventually tries all of them. Skips the endpoint that was
   * just tried, unless it is the only one.
   */
  rotate(endpoints: readonly string[]): void {
    const first = endpoints.indexOf(this.#turn) + 1;
    const following = [...endpoints.slice(first), ...endpoints.slice(0, first)];
    this.moveTo(following.find((each) => each !== this.origin) ?? this.origin);
  }

  /** Moves to an endpoint that has not been tried yet. Returns false if there is none. */
  moveToUntried(endpoints: readonly string[]): boolean {
    const other = endpoints.find((each) => !this.tried.has(each));
    if (other !== undefined) this.moveTo(other);
    return other !== undefined;
  }

  moveTo(origin: string, passOn = false): void {
    this.origin = origin;
    this.#turn = origin;
    this.passOn = passOn;
  }
}

function unreachedLeader(failure: AttemptFailure, via: string, origin: string): AttemptFailure {
  return {
    ...failure,
    via,
    text: `${via} redirected to the leader at ${origin}, which failed: ${failure.text}`,
  };
}

/** Returns true for a redirect from https to http, which would expose the client's IDs in cleartext. */
function isLessSecure(to: string, from: string): boolean {
  return from.startsWith("https:") && !to.startsWith("https:");
}

function downgrade(from: string, to: string): AttemptFailure {
  const text = `${from} redirected to the leader at ${to}, which does not use TLS: the redirect was not followed`;
  return { kind: "foreign", text, code: undefined, retryAfterMs: undefined, isUnsent: true };
}

function redirectLoop(origin: string): AttemptFailure {
  return {
    kind: "responded",
    text: `redirect loop between ${origin} and other nodes`,
    code: "no-leader",
    retryAfterMs: undefined,
  };
}
