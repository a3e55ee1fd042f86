/**
 * Keeps the replica current: loads all keys, and then follows the cluster's change feed. If the feed has a
 * gap, it loads them again. The tree never shows a state in which a commit is only partly applied.
 */
import type { ChangesView, ChangeView, ListView, LockView } from "../../api/types.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import { pollChanges } from "../../clients/typescript/protocol/index.ts";
import type { Requests } from "../../clients/typescript/routing/index.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { expectView } from "../../clients/typescript/values/index.ts";
import { readLegacyNode } from "./legacy.ts";
import { headLock, headPath, keyPrefix, pathOfLock, sessionOfLock } from "./paths.ts";
import { zxidOfHead } from "./records.ts";
import { RedisClient } from "./redis.ts";
import type { Tree } from "./tree.ts";

const filter = `prefix=${keyPrefix}&values=true`;
const retryMs = 500;
const catchUpMsMax = 10_000;

export class Feed {
  /** The sessions whose lease lock was held when the feed last reported on it. */
  readonly leases = new Set<number>();
  readonly #requests: Requests;
  readonly #tree: Tree;
  readonly #isEager: () => boolean;
  /** The feed has been applied up to this revision. Undefined if the keys must be loaded. */
  #revision: number | undefined;
  #nextConfirmation: Promise<void> | undefined;
  #lastConfirmation: Promise<unknown> = Promise.resolve();

  /** While `isEager` returns false, the cluster may batch changes for 20 ms, which saves requests. */
  constructor(requests: Requests, tree: Tree, isEager: () => boolean) {
    this.#requests = requests;
    this.#tree = tree;
    this.#isEager = isEager;
  }

  /**
   * The pages of a listing come from different moments. Replaying the changes from before the first page
   * until after the last one makes them consistent.
   */
  async load(): Promise<void> {
    while (this.#revision === undefined) this.#revision = await this.#tryLoad();
  }

  /** Returns the revision that the tree now has, or undefined if the feed had another gap. */
  async #tryLoad(): Promise<number | undefined> {
    const tree = this.#tree;
    const knownHead = tree.head;
    let { revision } = await this.#poll(undefined);
    const redis = new RedisClient(this.#requests);
    const values = await this.#list(redis).finally(() => redis.close());
    const until = await this.#readHead();
    // The tree must not go back behind a commit that this bridge has stored meanwhile.
    const lacksOwnCommit = (): boolean =>
      tree.head !== knownHead && zxidOfHead(values.get(headPath) ?? "") < tree.zxid;
    while (revision < until.revision || lacksOwnCommit()) {
      const view = await this.#poll(revision);
      if (view.forgotten === true) return undefined;
      for (const change of view.changes) this.#collect(change, values);
      revision = view.revision;
    }
    tree.reload(values);
    return revision;
  }

  /** Runs until `signal` is aborted. */
  async follow(signal: AbortSignal, log: (text: string) => void): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.load();
        this.#apply(await this.#poll(this.#revision));
      } catch (error) {
        if (!signal.aborted) log(`cannot follow the cluster's changes: ${errorMessageOf(error)}`);
        await sleep(retryMs, signal).catch(() => undefined);
      }
    }
  }

  /**
   * Resolves once the tree has every commit that was stored before this call, which makes a read
   * linearizable. Calls share a request if they arrive before it is sent.
   */
  confirm(): Promise<void> {
    this.#nextConfirmation ??= this.#lastConfirmation.then(async () => {
      this.#nextConfirmation = undefined;
      const reading = this.#readHead();
      this.#lastConfirmation = reading.catch(() => undefined);
      await this.#catchUp(zxidOfHead((await reading).head));
    });
    return this.#nextConfirmation;
  }

  async #catchUp(zxid: number): Promise<void> {
    const giveUpAtMs = performance.now() + catchUpMsMax;
    while (this.#tree.zxid < zxid) {
      if (performance.now() > giveUpAtMs) throw new Error("the bridge is behind the cluster");
      await this.#tree.nextChange(retryMs);
    }
  }

  #apply({ changes, revision, forgotten }: ChangesView): void {
    this.#revision = forgotten === true ? undefined : revision;
    if (forgotten === true) return;
    let values = new Map<string, string | undefined>();
    for (const [i, change] of changes.entries()) {
      // An expiry can share its log entry with a commit that the tree already has, and will therefore ignore.
      const isExpiry = change.state === "ended" && change.reason !== "released";
      const expired = new Map<string, undefined>();
      this.#collect(change, isExpiry ? expired : values);
      if (expired.size > 0) this.#tree.apply(expired);
      if (changes[i + 1]?.revision === change.revision || values.size === 0) continue;
      this.#tree.apply(values);
      values = new Map();
    }
  }

  #collect({ resources, state, claimId, value }: ChangeView, values: Map<string, string | undefined>): void {
    const [resource] = resources;
    if (resource === undefined || !("lock" in resource) || state === "waiting") return;
    const sessionId = sessionOfLock(resource.lock);
    const path = isKey(claimId) ? pathOfLock(resource.lock) : undefined;
    if (path !== undefined) values.set(path, value);
    else if (sessionId !== undefined) this.leases[state === "held" ? "add" : "delete"](sessionId);
  }

  async #list(redis: RedisClient): Promise<Map<string, string | undefined>> {
    const values = new Map<string, string | undefined>();
    this.leases.clear();
    let cursor: string | undefined;
    do {
      const query = `prefix=${keyPrefix}&state=held&limit=1000${cursor === undefined ? "" : `&cursor=${cursor}`}`;
      const page = await this.#get<ListView<LockView>>(`/v1/locks?${query}`);
      for (const lock of page.items) {
        const [path, sessionId] = [pathOfLock(lock.lock), sessionOfLock(lock.lock)];
        const { value, members } = metadataOfKey(lock);
        if (sessionId !== undefined) this.leases.add(sessionId);
        else if (path !== undefined)
          values.set(path, members === undefined ? value : await readLegacyNode(redis, path, members));
      }
      cursor = page.cursor;
    } while (cursor !== undefined);
    return values;
  }

  /** `revision` is that of the latest commit, or 0 if there is none. */
  async #readHead(): Promise<{ readonly head: string; readonly revision: number }> {
    const lock = await this.#get<LockView>(`/v1/locks/${encodeURIComponent(headLock)}`);
    const head = metadataOfKey(lock).value;
    return head === undefined ? { head: "", revision: 0 } : { head, revision: lock.revision };
  }

  async #poll(since: number | undefined): Promise<ChangesView> {
    const get = (path: string, pollMs: number) => this.#requests.request({ method: "GET", path, pollMs });
    return expectView(await pollChanges(get, `${filter}&eager=${this.#isEager()}`, since));
  }

  async #get<View extends object>(path: string): Promise<View> {
    return expectView(await this.#requests.request({ method: "GET", path }));
  }
}

/** Only the cluster can issue a claim ID with a colon. */
function isKey(claimId: string): boolean {
  return claimId.startsWith("key:");
}

function metadataOfKey({
  holders: [holder],
}: LockView): Readonly<Partial<Record<"value" | "members", string>>> {
  return holder !== undefined && isKey(holder.claimId) ? holder.metadata : {};
}
