/**
 * Keeps one connection's claims (claim.ts) in step with its contenders (contenders.ts). The invariant: while a
 * recipe counts a node as a holder, a held claim covers it, and no claim outlives the nodes that it covers.
 *
 * A claim covers its own node and, in a downgrade, the session's readers of the same number. A request can
 * reach the cluster after its session has moved, so a release must rest on a fact that stays true: the replica
 * has passed the node's creation, and no longer has a node that needs the claim.
 */
import type { ClaimView, HeldClaimView, LockView } from "../../api/types.ts";
import { expectView } from "../../clients/typescript/values/index.ts";
import { type ClaimKey, claimIdOf, listLiveClaims, RecipeClaim, release, waitMs } from "./claim.ts";
import { type Contender, contenderAt, leadersOf, withRivalAt } from "./contenders.ts";
import type { BridgeLease } from "./lease.ts";
import { nameOf, parentOf } from "./paths.ts";
import { emptyNode, type ZNode } from "./records.ts";
import type { Tree } from "./tree.ts";

export interface RecipeLocksHost {
  /** Returns false if the replica shows that the session has ended or has a later connection. */
  isCurrent(): boolean;
  /** Called when a contender has got its lock, so that its rival no longer exists. */
  rivalLeft(path: string): void;
  /** Called when the state of a claim is unknown. The client must reconnect. */
  failed(error: unknown): void;
}

/**
 * How long a listing waits for another bridge to release a deleted contender's claim, before it shows a
 * rival.
 */
const handOffMs = 2_000;

export class RecipeLocks {
  readonly #tree: Tree;
  readonly #lease: BridgeLease;
  readonly #host: RecipeLocksHost;
  /** By the contender's czxid, because a path can be reused. */
  readonly #claims = new Map<number, RecipeClaim>();
  /** By path: the readers that may claim only after an earlier reader of this session has the lock. */
  readonly #deferred = new Map<string, Contender>();
  /** The session's claims are known up to this revision. */
  #revision = 0;
  #isStopped = false;

  constructor(tree: Tree, lease: BridgeLease, host: RecipeLocksHost) {
    this.#tree = tree;
    this.#lease = lease;
    this.#host = host;
  }

  /**
   * Takes over the claims of the session's earlier connections, and releases those that cover no node. Must be
   * repeated, because an earlier connection's acquire can arrive at any time.
   */
  async inherit(): Promise<void> {
    const { claims, revision } = await listLiveClaims(this.#lease, this.#revision);
    let isComplete = true;
    for (const { view, ...key } of claims) {
      const known = this.#claims.get(key.czxid);
      // A claim that the replica has not reached belongs to a later connection. A later attempt than the known
      // one is either reached soon, or left behind by a delete.
      if (key.czxid > this.#tree.zxid || key.attempt > (known?.attempt ?? Infinity)) isComplete = false;
      else if (known === undefined) await this.#adopt(key, view);
    }
    if (isComplete) this.#revision = revision;
    this.releaseUnneeded();
  }

  /** Catches up with the changes that happened while the session had no connection. */
  resume(): void {
    this.releaseUnneeded();
    for (const parent of new Set(this.#contenders().map(({ parent }) => parent)))
      for (const contender of leadersOf(this.#tree, parent)) this.maybeClaim(contender);
  }

  /** Leaves the claims as they are, for the session's next connection. */
  stop(): void {
    this.#isStopped = true;
    for (const claim of this.#claims.values()) claim.isAbandoned = true;
  }

  /**
   * Claims the lock for a contender that is first, if it belongs to this session. All threads of a session see
   * the same rival, and it must not block a reader whose claim is held. So readers claim one after another, and
   * the rival sits between the last one that has the lock and the first one that waits.
   */
  maybeClaim(contender: Contender): void {
    const { path, parent } = contender;
    const isOwn = this.#tree.nodes.get(path)?.owner === this.#lease.sessionId;
    if (!isOwn || this.#claimAt(path) !== undefined) return void this.#deferred.delete(path);
    const isBehindReader = (other: RecipeClaim): boolean =>
      other.contender.parent === parent &&
      other.contender.isShared &&
      other.contender.number < contender.number &&
      !this.#isCovered(other);
    if ([...this.#claims.values()].some(isBehindReader)) this.#deferred.set(path, contender);
    else this.#claim(contender, 0);
  }

  writeLockIn(parent: string): Contender | undefined {
    const isWriteLock = (claim: RecipeClaim): boolean =>
      claim.state.kind === "held" &&
      claim.contender.marker === "__WRIT__" &&
      this.#claimAt(claim.contender.path) === claim;
    return [...this.#claims.values()].find((claim) => claim.contender.parent === parent && isWriteLock(claim))
      ?.contender;
  }

  /** Must be called when a node of this session has been deleted. */
  releaseUnneeded(): void {
    if (!this.#isActive) return;
    for (const claim of this.#claims.values()) {
      if (this.#tree.nodes.get(claim.contender.path)?.czxid === claim.czxid) continue;
      if (this.#readersOf(claim).length > 0) continue;
      this.#claims.delete(claim.czxid);
      claim.isAbandoned = true;
      release(this.#lease, claim).catch(this.#host.failed);
      if (claim.state.kind === "waiting") this.#host.rivalLeft(claim.contender.rivalPath);
    }
    this.#claimDeferred();
  }

  /** Returns the claims that must be decided before the client may list `parent`, or any node if omitted. */
  pending(parent?: string): readonly Promise<void>[] {
    // A listing must never find a reader with neither a claim nor a rival.
    this.#claimDeferred();
    const isPending = ({ state, contender }: RecipeClaim): boolean =>
      state.kind === "pending" && contender.parent === (parent ?? contender.parent);
    return [...this.#claims.values()].filter(isPending).map(({ decided }) => decided);
  }

  /** Returns the names of the rivals that this client sees below `parent`. */
  rivalsIn(parent: string): readonly string[] {
    const blocked = this.#blocked().filter(({ contender }) => contender.parent === parent);
    return [...new Set(blocked.map(({ contender }) => nameOf(contender.rivalPath)))];
  }

  /**
   * Returns a node that only this client sees: a rival, or the `fence` below a contender that has the lock.
   */
  virtualNode(path: string): ZNode | undefined {
    const fence = nameOf(path) === "fence" ? this.#fenceOf(parentOf(path)) : undefined;
    if (fence !== undefined) return { ...emptyNode, data: Buffer.from(String(fence)) };
    const state = this.#blocked().find(({ contender }) => contender.rivalPath === path)?.state;
    return state?.kind === "waiting" ? { ...emptyNode, data: Buffer.from(state.rivalLabel) } : undefined;
  }

  get #isActive(): boolean {
    return !this.#isStopped && this.#host.isCurrent();
  }

  #claim(contender: Contender, attempt: number): void {
    const node = this.#tree.nodes.get(contender.path);
    if (!this.#isActive || node === undefined) return;
    const { parent, number } = contender;
    const earlier = this.#contenders().filter(
      (other) => contender.isShared && other.parent === parent && other.number < number,
    );
    const placed = withRivalAt(contender, Math.max(0, ...earlier.map((other) => other.number)));
    const claim = new RecipeClaim(this.#lease, placed, { czxid: node.czxid, attempt }, node.data);
    this.#claims.set(claim.czxid, claim);
    this.#deferred.delete(contender.path);
    // No hand-off is in progress while this session has the lock, and a wait would delay its delete.
    const isHeld = [...this.#claims.values()].some(
      (other) => other.state.kind === "held" && other.contender.parent === parent,
    );
    claim.decided = claim.acquire(isHeld ? 0 : handOffMs);
    claim.decided.then(
      () => this.#awaitGrant(claim).then(() => this.#claimDeferred(), this.#host.failed),
      // The next listing reports the error.
      () => undefined,
    );
  }

  #claimDeferred(): void {
    for (const contender of this.#deferred.values()) this.maybeClaim(contender);
  }

  async #adopt(key: ClaimKey, view: ClaimView): Promise<void> {
    const own = this.#contenders().find(({ path }) => this.#tree.nodes.get(path)?.czxid === key.czxid);
    if (view.state === "held") {
      // A holder does not list again, so its claim must count as held before its first request.
      const contender = own ?? (await this.#findDowngraded(key, view));
      if (contender !== undefined) {
        const claim = new RecipeClaim(this.#lease, contender, key, undefined);
        claim.state = { kind: "held", fence: view.fence };
        return void this.#claims.set(key.czxid, claim);
      }
    }
    if (own !== undefined) this.#claim(own, key.attempt);
    else if (this.#isActive) await release(this.#lease, key);
  }

  /** Returns the deleted contender of a held claim, if the session has readers that it may cover. */
  async #findDowngraded(key: ClaimKey, view: HeldClaimView): Promise<Contender | undefined> {
    const [resource] = view.resources;
    const lock = resource !== undefined && "lock" in resource ? resource.lock : undefined;
    const reader = this.#contenders().find((each) => each.isShared && each.lock === lock);
    if (reader === undefined) return undefined;
    const { holders } = await this.#lockView(reader);
    const name = holders.find(({ claimId }) => claimId === claimIdOf(key))?.metadata["node"];
    return name === undefined ? undefined : contenderAt(`${reader.parent}/${name}`);
  }

  async #awaitGrant(claim: RecipeClaim): Promise<void> {
    if (claim.state.kind !== "waiting") return;
    while (claim.state.kind === "waiting" && !claim.isAbandoned) {
      await this.#maybeCompleteDowngrade(claim.contender);
      await claim.refresh();
    }
    if (!claim.isAbandoned) this.#host.rivalLeft(claim.contender.rivalPath);
  }

  /**
   * Releases a downgraded writer's claim, so that other readers can join, if the cluster will grant the claims
   * of all its readers in the same step. Behind an exclusive waiter, the readers keep the writer's claim.
   */
  async #maybeCompleteDowngrade(reader: Contender): Promise<void> {
    const writer = this.#writerOf(reader);
    if (writer === undefined) return;
    const { queue = [] } = await this.#lockView(reader);
    const end = queue.findIndex(({ mode }) => mode !== "shared");
    // A wait that is about to time out could end before the release arrives.
    const next = queue.slice(0, end < 0 ? undefined : end).filter(({ waitedMs }) => waitedMs < waitMs / 2);
    const isNext = ({ path }: Contender): boolean => {
      const claim = this.#claimAt(path);
      return claim !== undefined && next.some(({ claimId }) => claimId === claimIdOf(claim));
    };
    if (this.#isActive && this.#readersOf(writer).every(isNext)) await release(this.#lease, writer);
  }

  /** Returns the waiting claims whose contenders no other claim covers. */
  #blocked(): readonly RecipeClaim[] {
    return [...this.#claims.values()].filter(
      (claim) => claim.state.kind === "waiting" && !this.#isCovered(claim),
    );
  }

  #isCovered({ state, contender }: RecipeClaim): boolean {
    return state.kind === "held" || this.#writerOf(contender) !== undefined;
  }

  #fenceOf(path: string): number | undefined {
    const contender = this.#tree.nodes.has(path) ? contenderAt(path) : undefined;
    if (contender === undefined) return undefined;
    const own = this.#claimAt(path)?.state;
    const state = own?.kind === "held" ? own : this.#writerOf(contender)?.state;
    return state?.kind === "held" ? state.fence : undefined;
  }

  /** Returns the held claim of the writer that `reader` downgrades. */
  #writerOf(reader: Contender): RecipeClaim | undefined {
    if (!reader.isShared) return undefined;
    return [...this.#claims.values()].find((claim) => this.#isDowngrade(claim, reader));
  }

  #readersOf(writer: RecipeClaim): readonly Contender[] {
    if (writer.contender.marker !== "__WRIT__") return [];
    return this.#contenders().filter((reader) => this.#isDowngrade(writer, reader));
  }

  #isDowngrade({ contender: writer, state, czxid }: RecipeClaim, reader: Contender): boolean {
    if (writer.marker !== "__WRIT__" || reader.marker !== "__READ__" || state.kind !== "held") return false;
    if (writer.parent !== reader.parent || writer.number !== reader.number) return false;
    // The numbers start again if the parent is recreated.
    const isSameParent = (this.#tree.nodes.get(reader.parent)?.czxid ?? 0) < czxid;
    return isSameParent && this.#tree.nodes.get(reader.path)?.owner === this.#lease.sessionId;
  }

  #claimAt(path: string): RecipeClaim | undefined {
    return this.#claims.get(this.#tree.nodes.get(path)?.czxid ?? -1);
  }

  #contenders(): readonly Contender[] {
    return [...this.#tree.ephemeralsOf(this.#lease.sessionId)].flatMap((path) => contenderAt(path) ?? []);
  }

  async #lockView({ lock }: Contender): Promise<LockView> {
    const path = `/v1/locks/${encodeURIComponent(lock)}`;
    return expectView<LockView>(await this.#lease.request({ method: "GET", path }));
  }
}
