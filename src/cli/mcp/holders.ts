/**
 * Queries the cluster for locks held by other clients: either the locks that block one resource, or all locks
 * in the repository.
 */
import { encodeLockName } from "../../api/names.ts";
import type { HolderView, ListView, LockView } from "../../api/types.ts";
import { canShareFiles, editorOf } from "./agent-names.ts";
import type { Holdings } from "./holdings.ts";
import type { AgentResource, ResourceResolver } from "./lock-names.ts";
import { plain, quoted } from "./quoting.ts";

/** Sends one GET request to the cluster. On failure, rejects with an error that suggests a fix. */
export type ClusterRead = <View extends object>(path: string) => Promise<View>;

/** Another client that holds a resource, or is first in its queue. */
export interface OtherHolder {
  /** The resource, as shown to agents. */
  readonly what: string;
  /** The holder's name, quoted. */
  readonly who: string;
  readonly session: string;
  readonly seconds: number;
  /** The reason that the holder gave. */
  readonly why?: string;
  /** Set if the client does not hold the resource yet but is first in the queue. */
  readonly isWaiting?: true;
  /**
   * Set if the holder is the calling agent, which locked the resource by editing it (`holdfast mcp --hook`).
   */
  readonly isByEdit?: true;
}

export interface ResourceStatus {
  /** True if the caller holds the resource or a parent directory. */
  readonly isOwn: boolean;
  /** True if the resource is a directory and the caller holds every file lock inside it. */
  readonly isOwnInside?: boolean;
  readonly others: readonly OtherHolder[];
  /** The number of waiters for the resource itself. */
  readonly waiting: number;
  /** Time until the lock becomes available. Present during the lock-delay that follows a holder's failure. */
  readonly freeInMs?: number;
}

const listedMax = 1_000;
/** Holder names are truncated to this length, because labels can be up to 256 characters long. */
const nameMax = 100;

/** The calling agent. Its own holds are not reported. */
interface Caller extends Pick<Holdings, "agent" | "awaited" | "isOwnSession"> {
  isOwn(holder: HolderView): boolean;
}

export interface HolderLookupOptions {
  readonly read: ClusterRead;
  readonly resolver: ResourceResolver;
  readonly holdings: Caller;
}

/** Shown as the holder if the lock is still held by a session that this agent has lost. */
const formerSelf = "your previous session, which will expire within seconds";

/** Shown as the holder if the calling agent locked the resource by editing it. */
const ownEdit = "your own edit";

export class HolderLookup {
  readonly #options: HolderLookupOptions;

  constructor(options: HolderLookupOptions) {
    this.#options = options;
  }

  #view(lock: string): Promise<LockView> {
    return this.#options.read(`/v1/locks/${encodeLockName(lock)}`);
  }

  async around({ lock, above }: AgentResource): Promise<ResourceStatus> {
    const [own, ...folders] = await Promise.all([lock, ...above].map((name) => this.#view(name)));
    if (own === undefined) return { isOwn: false, others: [], waiting: 0 };
    const isShared = own.state === "held" && own.mode === "shared";
    const others = [
      ...folders.flatMap((folder) => this.#above(folder)),
      // Report the locks inside the directory. A shared lock on a directory only means that the holder has
      // locked something inside.
      ...(isShared ? (await this.#below(lock)).others : []),
    ];
    const { availableInMs: freeInMs, queueLength: waiting } = own;
    const isOwn = [own, ...folders].some(
      ({ mode, holders }) =>
        mode === "exclusive" && holders.some((holder) => this.#options.holdings.isOwn(holder)),
    );
    return {
      isOwn,
      isOwnInside: isShared && others.length === 0 && this.#holders(own).length === 0,
      others: others.length > 0 ? others : this.#holders(own),
      waiting,
      ...(freeInMs === undefined ? {} : { freeInMs }),
    };
  }

  /** Returns the number of other clients waiting for each of this agent's resources, keyed by lock name. */
  async waitingFor(resources: readonly AgentResource[]): Promise<ReadonlyMap<string, number>> {
    const names = [...new Set(resources.flatMap(({ lock, above }) => [lock, ...above]))];
    const views = new Map(
      await Promise.all(names.map(async (name) => [name, await this.#view(name)] as const)),
    );
    // This agent never waits for its own resources, so every waiting claim belongs to another client.
    const countIn = (name: string, isOwn: boolean): number =>
      (views.get(name)?.queue ?? []).filter(({ mode }) => isOwn || mode === "exclusive").length;
    return new Map(
      resources.map(({ lock, above }) => [
        lock,
        above.reduce((sum, name) => sum + countIn(name, false), countIn(lock, true)),
      ]),
    );
  }

  async inRepository(): Promise<{ readonly others: readonly OtherHolder[]; readonly isAll: boolean }> {
    return this.#below(this.#options.resolver.prefix);
  }

  /**
   * Returns other clients' holds on these files and their parent directories. Paths are relative to the root
   * and separated by `/`.
   */
  async ofFiles(paths: readonly string[]): Promise<readonly OtherHolder[]> {
    const { resolver } = this.#options;
    const { lock: root, above } = resolver.exactly(resolver.root);
    // The list request silently omits locks that the caller cannot access. Fetch the root directory's lock
    // first, so that missing permissions cause an error.
    const around = await Promise.all([...above, root].map((name) => this.#view(name)));
    const held = around.filter(({ mode }) => mode === "exclusive");
    let cursor: string | undefined;
    do {
      const page = await this.#heldBelow(root, cursor);
      held.push(...page.exclusive.filter(({ lock }) => lock !== root));
      cursor = page.cursor;
    } while (cursor !== undefined);
    const others = held.filter((one) => this.#holders(one).length > 0);
    if (others.length === 0) return [];
    const names = new Set([root, ...above]);
    for (const path of paths) for (const lock of resolver.locksAlong(path.split("/"))) names.add(lock);
    return others.filter(({ lock }) => names.has(lock)).flatMap((one) => this.#holders(one));
  }

  async #below(lock: string): Promise<{ readonly others: readonly OtherHolder[]; readonly isAll: boolean }> {
    const { exclusive, cursor } = await this.#heldBelow(lock);
    return { others: exclusive.flatMap((one) => this.#holders(one)), isAll: cursor === undefined };
  }

  /** Returns one page of the exclusive locks on a directory and everything under it. */
  async #heldBelow(lock: string, after?: string) {
    const page = { prefix: lock, state: "held", limit: String(listedMax) };
    const query = new URLSearchParams(after === undefined ? page : { ...page, cursor: after });
    const { items, cursor } = await this.#options.read<ListView<LockView>>(`/v1/locks?${query.toString()}`);
    const inside = items.filter((one) => one.lock === lock || one.lock.startsWith(`${lock}/`));
    return { exclusive: inside.filter(({ mode }) => mode === "exclusive"), cursor };
  }

  /**
   * A parent directory blocks a resource if another client holds, or is waiting for, an exclusive lock on the
   * directory.
   */
  #above(folder: LockView): readonly OtherHolder[] {
    if (folder.mode === "exclusive") return this.#holders(folder);
    const first = folder.queue?.find(({ mode }) => mode === "exclusive");
    const isOwn = this.#options.holdings.awaited.some(({ lock }) => lock === folder.lock);
    if (first === undefined || isOwn) return [];
    const { label, sessionRef: session, waitedMs } = first;
    const what = plain(this.#options.resolver.shownOf(folder.lock));
    return [{ what, who: nameOf(label, session), session, seconds: secondsOf(waitedMs), isWaiting: true }];
  }

  #holders({ lock, holders }: LockView): readonly OtherHolder[] {
    const { resolver, holdings } = this.#options;
    return holders
      .filter((holder) => !holdings.isOwn(holder))
      .map(({ label, sessionRef: session, heldMs, metadata, owner }) => {
        const { why, agent = "" } = metadata;
        const isSelf = holdings.isOwnSession(session) && agent === holdings.agent;
        // The label on an agent's edit locks already includes the agent's name.
        const isEdit = owner === editorOf(agent);
        const isByEdit = isEdit && canShareFiles(agent, holdings.agent);
        const client = nameOf(label, session);
        const name = agent === "" || isEdit ? client : `${quoted(agent, nameMax)} of ${client}`;
        return {
          what: plain(resolver.shownOf(lock)),
          who: isSelf ? formerSelf : isByEdit ? ownEdit : name,
          session,
          seconds: secondsOf(heldMs),
          ...(why === undefined ? {} : { why: plain(why) }),
          ...(isByEdit ? { isByEdit } : {}),
        };
      });
  }
}

function nameOf(label: string, session: string): string {
  return label === "" ? `session ${session}` : quoted(label, nameMax);
}

function secondsOf(ms: number): number {
  return Math.floor(ms / 1000);
}
