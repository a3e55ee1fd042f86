/**
 * The Holdfast claim of one contender. Its ID derives from the node's czxid, so all connections of a session
 * make the same claim, on whichever bridge.
 */
import type { ClaimView } from "../../api/types.ts";
import { type ClaimResponse, expectView, parseClaim } from "../../clients/typescript/values/index.ts";
import type { Contender } from "./contenders.ts";
import type { BridgeLease } from "./lease.ts";
import { nameOf } from "./paths.ts";
import { Rejection } from "./protocol.ts";

export interface ClaimKey {
  readonly czxid: number;
  /** A wait can end before its node does. The next attempt then needs another claim ID. */
  readonly attempt: number;
}

export type ClaimState =
  | { readonly kind: "pending" }
  | { readonly kind: "waiting"; readonly rivalLabel: string }
  | { readonly kind: "held"; readonly fence: number };

interface ClaimsPage {
  readonly claims: readonly ClaimView[];
  readonly revision: number;
  readonly more?: boolean;
}

export const waitMs = 600_000;
const pollMs = 10_000;
const claimIdPattern = /^zk\.(\d+)\.(\d+)$/;
const shownDataBytesMax = 256;

export class RecipeClaim implements ClaimKey {
  readonly contender: Contender;
  readonly czxid: number;
  attempt: number;
  state: ClaimState = { kind: "pending" };
  /** Resolves when the state is no longer pending. */
  decided: Promise<void> = Promise.resolve();
  /** Once set, no further acquire is sent. */
  isAbandoned = false;
  readonly #lease: BridgeLease;
  readonly #data: string;

  constructor(
    lease: BridgeLease,
    contender: Contender,
    { czxid, attempt }: ClaimKey,
    data: Buffer | undefined,
  ) {
    this.#lease = lease;
    this.#data = data?.toString("utf8", 0, shownDataBytesMax) ?? "";
    this.contender = contender;
    this.czxid = czxid;
    this.attempt = attempt;
  }

  /** If only other contenders block the claim, waits up to `handOffMs` for their bridges to release theirs. */
  async acquire(handOffMs = 0): Promise<void> {
    const { path, lock, isShared } = this.contender;
    const metadata = { node: nameOf(path), data: this.#data };
    const terms = {
      mode: isShared ? "shared" : "exclusive",
      waitMs,
      pollMs: 0,
      onDisconnect: "keep",
      metadata,
    };
    for (; !this.isAbandoned; this.attempt++) {
      let response = parseClaim(await this.#lease.acquire(lock, { ...terms, claimId: claimIdOf(this) }));
      if (handOffMs > 0 && isBehindContenders(response)) response = await this.#poll(handOffMs);
      if (this.#record(response)) return;
    }
  }

  /** Resolves when a waiting claim is granted, or after one long poll. */
  async refresh(): Promise<void> {
    if (!this.#record(await this.#poll(pollMs))) await this.acquire();
  }

  async #poll(pollMs: number): Promise<ClaimResponse> {
    const path = `/v1/claims/${claimIdOf(this)}?pollMs=${pollMs}`;
    return parseClaim(await this.#lease.request({ method: "GET", path, pollMs }));
  }

  /** Updates the state. Returns false if this attempt has ended. */
  #record(response: ClaimResponse): boolean {
    if (response.kind === "held") this.state = { kind: "held", fence: response.claim.fence };
    else if (response.kind === "waiting")
      this.state = { kind: "waiting", rivalLabel: response.claim.blockedBy[0]?.label ?? "" };
    else if (
      response.kind === "rejected" &&
      !/^(wait-timeout|claim-ended)$/.test(response.problem.code ?? "")
    ) {
      const message = `cannot acquire ${this.contender.lock}: ${response.problem.detail}`;
      // A session that has ended or lost a hold must reconnect, and then learns that it has expired.
      if (/^(session-expired|not-found|claim-lost)$/.test(response.problem.code ?? ""))
        throw new Error(message);
      throw new Rejection(response.status === 403 ? "noAuth" : "systemError", message);
    } else return false;
    return true;
  }
}

export function claimIdOf({ czxid, attempt }: ClaimKey): string {
  return `zk.${czxid}.${attempt}`;
}

/** Also cancels an acquire that is still in flight, because the cluster remembers the released ID. */
export async function release(lease: BridgeLease, key: ClaimKey): Promise<void> {
  await lease.request({ method: "DELETE", path: `/v1/claims/${claimIdOf(key)}` });
}

/** Returns the session's live contender claims that have changed after the revision `since`. */
export async function listLiveClaims(
  lease: BridgeLease,
  since: number,
): Promise<{
  readonly claims: readonly (ClaimKey & { readonly view: ClaimView })[];
  readonly revision: number;
}> {
  const views = new Map<string, ClaimView>();
  let revision = since;
  for (let hasMore = true; hasMore; ) {
    const page = expectView<ClaimsPage>(await lease.listClaims(revision));
    for (const view of page.claims) views.set(view.claimId, view);
    [revision, hasMore] = [page.revision, page.more === true];
  }
  const claims = [...views.values()].flatMap((view) => {
    const [, czxid, attempt] = claimIdPattern.exec(view.claimId) ?? [];
    const isLive = czxid !== undefined && view.state !== "ended";
    return isLive ? { czxid: Number(czxid), attempt: Number(attempt), view } : [];
  });
  return { claims, revision };
}

function isBehindContenders(response: ClaimResponse): boolean {
  const blockers = response.kind === "waiting" ? response.claim.blockedBy : [];
  return blockers.length > 0 && blockers.every(({ claimId }) => claimIdPattern.test(claimId));
}
