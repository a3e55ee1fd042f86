/**
 * The Holdfast claims of one connection's contenders (contenders.ts). A contender claims its lock when it
 * becomes first, and releases it when it deletes its node. Claim IDs derive from the node's czxid, so another
 * bridge finds the same claims when the session moves.
 */
import type { ClaimView } from "../../api/types.ts";
import { expectView } from "../../clients/typescript/errors.ts";
import { type ClaimResponse, parseClaim } from "../../clients/typescript/responses.ts";
import { type Contender, contenderAt, leadersOf } from "./contenders.ts";
import type { Lease } from "./lease.ts";
import { nameOf, parentOf } from "./paths.ts";
import { Rejection } from "./protocol.ts";
import { emptyNode, type ZNode } from "./records.ts";
import type { Tree } from "./tree.ts";

interface Claim {
  readonly contender: Contender;
  readonly czxid: number;
  /** A wait can end before its node does. The next attempt then needs another claim ID. */
  attempt: number;
  state:
    | { readonly kind: "pending" }
    | { readonly kind: "waiting"; readonly rivalLabel: string }
    | { readonly kind: "held"; readonly fence: number }
    | { readonly kind: "released" };
  /** True once a listing has shown the client that it has the lock. */
  isReported: boolean;
  /** Resolves when the state is no longer pending. */
  decided: Promise<void>;
}

export interface RecipeLocksHost {
  /** Called when a contender has got its lock, so that its rival no longer exists. */
  rivalLeft(path: string): void;
  /** Called when the state of a claim is unknown. The client must reconnect. */
  failed(error: unknown): void;
}

interface ClaimsPage {
  readonly claims: readonly ClaimView[];
  readonly revision: number;
  readonly more?: boolean;
}

const waitMs = 600_000;
const pollMs = 10_000;
/**
 * How long a listing waits for another bridge to release a deleted contender's claim, before it shows a
 * rival.
 */
const handOffMs = 2_000;
const claimIdPattern = /^zk\.(\d+)\.(\d+)$/;
const shownDataBytesMax = 256;

export class RecipeLocks {
  readonly #tree: Tree;
  readonly #lease: Lease;
  readonly #host: RecipeLocksHost;
  /** By the contender's path. */
  readonly #claims = new Map<string, Claim>();
  /** The attempts that an earlier connection has left live, by czxid. */
  readonly #inherited = new Map<number, number>();
  #isStopped = false;

  constructor(tree: Tree, lease: Lease, host: RecipeLocksHost) {
    this.#tree = tree;
    this.#lease = lease;
    this.#host = host;
  }

  /** Finds the claims of the session's earlier connections. Must be followed by `resume`. */
  async inherit(): Promise<void> {
    for (let since = 0, hasMore = true; hasMore; ) {
      const page = expectView<ClaimsPage>(await this.#lease.listClaims(since));
      for (const { claimId, state } of page.claims) {
        const [, czxid, attempt] = claimIdPattern.exec(claimId) ?? [];
        if (czxid !== undefined && state !== "ended") this.#inherited.set(Number(czxid), Number(attempt));
      }
      [since, hasMore] = [page.revision, page.more === true];
    }
  }

  /** Catches up with the changes that happened while the session had no connection. */
  resume(): void {
    const paths = [...this.#tree.ephemeralsOf(this.#lease.sessionId)];
    for (const parent of new Set(paths.flatMap((path) => contenderAt(path)?.parent ?? [])))
      for (const contender of leadersOf(this.#tree, parent)) this.maybeClaim(contender);
    // A contender that is not first keeps a claim from an early hand-off. It would soon reuse the claim's ID,
    // and that acquire could overtake a release.
    for (const contender of paths.flatMap((path) => contenderAt(path) ?? []))
      if (this.#inherited.has(this.#tree.nodes.get(contender.path)?.czxid ?? -1)) this.maybeClaim(contender);
    for (const [czxid, attempt] of this.#inherited) this.#release({ czxid, attempt });
    this.#inherited.clear();
  }

  /** Leaves the claims as they are, for the session's next connection. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Claims the lock for a contender that is first or about to be, if it belongs to this session. */
  maybeClaim(contender: Contender): void {
    const node = this.#tree.nodes.get(contender.path);
    if (node?.owner !== this.#lease.sessionId || this.#claims.has(contender.path)) return;
    const { czxid } = node;
    const attempt = this.#inherited.get(czxid) ?? 0;
    this.#inherited.delete(czxid);
    const claim: Claim = {
      contender,
      czxid,
      attempt,
      state: { kind: "pending" },
      isReported: false,
      decided: Promise.resolve(),
    };
    this.#claims.set(contender.path, claim);
    claim.decided = this.#acquire(claim);
    claim.decided.then(
      () => this.#awaitGrant(claim).catch(this.#host.failed),
      // The next listing reports the error.
      () => undefined,
    );
  }

  /** Releases the claim of a deleted node, if it has one. */
  maybeRelease(path: string): void {
    const claim = this.#claims.get(path);
    if (claim === undefined) return;
    this.#claims.delete(path);
    if (claim.state.kind !== "released") this.#release(claim);
    if (claim.state.kind === "waiting") this.#host.rivalLeft(claim.contender.rivalPath);
  }

  /**
   * Releases a holder's claim before its delete is committed, because a holder that sends a delete has left
   * its critical section. Returns false for any other contender, because a waiter that has given up may reuse
   * its node if the delete fails.
   */
  maybeReleaseEarly(path: string): boolean {
    const claim = this.#claims.get(path);
    if (claim?.state.kind !== "held" || !claim.isReported) return false;
    claim.state = { kind: "released" };
    this.#release(claim);
    return true;
  }

  /** Must be called when the client is sent the children of `parent`. */
  noteListed(parent: string): void {
    for (const claim of this.#claims.values())
      if (claim.state.kind === "held" && claim.contender.parent === parent)
        claim.isReported ||= leadersOf(this.#tree, parent).some(({ path }) => path === claim.contender.path);
  }

  /** Returns the claims that must be decided before the client may list `parent`, or any node if omitted. */
  pending(parent?: string): readonly Promise<void>[] {
    const isPending = ({ state, contender }: Claim): boolean =>
      state.kind === "pending" && contender.parent === (parent ?? contender.parent);
    return [...this.#claims.values()].filter(isPending).map(({ decided }) => decided);
  }

  /** Returns the names of the rivals that this client sees below `parent`. */
  rivalsIn(parent: string): readonly string[] {
    const waiting = [...this.#claims.values()].filter(
      ({ state, contender }) => state.kind === "waiting" && contender.parent === parent,
    );
    return [...new Set(waiting.map(({ contender }) => nameOf(contender.rivalPath)))];
  }

  /**
   * Returns a node that only this client sees: a rival, or the `fence` below a contender that has the lock.
   */
  virtualNode(path: string): ZNode | undefined {
    const held = nameOf(path) === "fence" ? this.#claims.get(parentOf(path))?.state : undefined;
    if (held?.kind === "held") return { ...emptyNode, data: Buffer.from(String(held.fence)) };
    for (const { state, contender } of this.#claims.values())
      if (state.kind === "waiting" && contender.rivalPath === path)
        return { ...emptyNode, data: Buffer.from(state.rivalLabel) };
    return undefined;
  }

  #isCurrent(claim: Claim): boolean {
    return !this.#isStopped && this.#claims.get(claim.contender.path) === claim;
  }

  async #acquire(claim: Claim): Promise<void> {
    const { path, lock, isShared } = claim.contender;
    const data = this.#tree.nodes.get(path)?.data?.toString("utf8", 0, shownDataBytesMax) ?? "";
    const mode = isShared ? "shared" : "exclusive";
    const terms = { mode, waitMs, pollMs: 0, onDisconnect: "keep", metadata: { node: nameOf(path), data } };
    while (this.#isCurrent(claim)) {
      let response = parseClaim(await this.#lease.acquire(lock, { ...terms, claimId: claimIdOf(claim) }));
      if (isBehindContenders(response)) response = await this.#poll(claim, handOffMs);
      if (this.#record(claim, response)) return;
      claim.attempt++;
    }
  }

  async #awaitGrant(claim: Claim): Promise<void> {
    if (claim.state.kind !== "waiting") return;
    while (claim.state.kind === "waiting" && this.#isCurrent(claim)) {
      if (!this.#record(claim, await this.#poll(claim, pollMs))) await this.#acquire(claim);
    }
    if (this.#isCurrent(claim)) this.#host.rivalLeft(claim.contender.rivalPath);
  }

  async #poll(claim: Claim, pollMs: number): Promise<ClaimResponse> {
    const path = `/v1/claims/${claimIdOf(claim)}?pollMs=${pollMs}`;
    return parseClaim(await this.#lease.request({ method: "GET", path, pollMs }));
  }

  /** Updates the claim's state. Returns false if this attempt has ended. */
  #record(claim: Claim, response: ClaimResponse): boolean {
    if (response.kind === "held") claim.state = { kind: "held", fence: response.claim.fence };
    else if (response.kind === "waiting")
      claim.state = { kind: "waiting", rivalLabel: response.claim.blockedBy[0]?.label ?? "" };
    else if (
      response.kind === "rejected" &&
      !/^(wait-timeout|claim-ended)$/.test(response.problem.code ?? "")
    ) {
      const message = `cannot acquire ${claim.contender.lock}: ${response.problem.detail}`;
      // A session that has ended or lost a hold must reconnect, and then learns that it has expired.
      if (/^(session-expired|not-found|claim-lost)$/.test(response.problem.code ?? ""))
        throw new Error(message);
      throw new Rejection(response.status === 403 ? "noAuth" : "systemError", message);
    } else return false;
    return true;
  }

  /** Also cancels an acquire that is still in flight, because the cluster remembers the released ID. */
  #release(claim: Pick<Claim, "czxid" | "attempt">): void {
    this.#lease
      .request({ method: "DELETE", path: `/v1/claims/${claimIdOf(claim)}` })
      .catch(this.#host.failed);
  }
}

function isBehindContenders(response: ClaimResponse): boolean {
  const blockers = response.kind === "waiting" ? response.claim.blockedBy : [];
  return blockers.length > 0 && blockers.every(({ claimId }) => claimIdPattern.test(claimId));
}

function claimIdOf({ czxid, attempt }: Pick<Claim, "czxid" | "attempt">): string {
  return `zk.${czxid}.${attempt}`;
}
