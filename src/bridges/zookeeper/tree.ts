/**
 * A bridge's replica of all nodes and sessions. It moves from one commit to the next in a single step, and
 * reports the events that ZooKeeper would fire. It derives them by comparing each node with its previous
 * state, so the same code serves a single commit and a reload after a gap in the change feed.
 */

import { SetMap } from "../../base/set-map.ts";
import { headPath, isValidPath, nameOf, parentOf, sessionOfPath, sessionPathOf } from "./paths.ts";
import type { WatchedEvent } from "./protocol.ts";
import { decodeNode, type Values, type ZNode, zxidOfHead } from "./records.ts";

export interface TreeChange {
  readonly events: readonly WatchedEvent[];
  /** The ephemeral nodes that have been deleted. */
  readonly deleted: readonly { readonly path: string; readonly owner: number }[];
  /** The sessions that have opened, moved to another connection, or closed. */
  readonly sessions: readonly number[];
  /** True if commits may have been skipped. */
  readonly isReload: boolean;
}

const none: ReadonlySet<string> = new Set();

export class Tree {
  #head = "";
  readonly #nodes = new Map<string, ZNode>();
  readonly #sessions = new Map<number, number>();
  /** The names of each node's children. */
  readonly #children = new SetMap<string, string>();
  /** The paths of each session's ephemeral nodes. */
  readonly #ephemerals = new SetMap<number, string>();
  readonly #listeners = new Set<(change: TreeChange) => void>();

  get head(): string {
    return this.#head;
  }

  get zxid(): number {
    return zxidOfHead(this.#head);
  }

  get nodes(): ReadonlyMap<string, ZNode> {
    return this.#nodes;
  }

  /** The number of each session's current connection. It is 0 while the session's nodes are being deleted. */
  get sessions(): ReadonlyMap<number, number> {
    return this.#sessions;
  }

  childrenOf(path: string): ReadonlySet<string> {
    return this.#children.get(path) ?? none;
  }

  ephemeralsOf(sessionId: number): ReadonlySet<string> {
    return this.#ephemerals.get(sessionId) ?? none;
  }

  /**
   * Calls `listener` after each change, before any request can see it. Returns a function that stops this.
   */
  listen(listener: (change: TreeChange) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Resolves after the next change, or after `timeoutMs`. */
  nextChange(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        clearTimeout(timer);
        stop();
        resolve();
      };
      const timer = setTimeout(finish, timeoutMs);
      const stop = this.listen(finish);
    });
  }

  /** Applies one log entry. A bridge receives its own commits twice, so a known commit is ignored. */
  apply(values: Values): void {
    const head = values.get(headPath);
    if (head === undefined || zxidOfHead(head) > this.zxid) this.#update(values, false);
  }

  /** Replaces the whole state. */
  reload(values: Values): void {
    const known = [...this.#nodes.keys(), ...Array.from(this.#sessions.keys(), sessionPathOf)];
    this.#update(new Map([...known.map((path) => [path, undefined] as const), ...values]), true);
  }

  #update(values: Values, isReload: boolean): void {
    const events: WatchedEvent[] = [];
    const sessions: number[] = [];
    const deleted: TreeChange["deleted"][number][] = [];
    for (const [path, value] of values) {
      const sessionId = sessionOfPath(path);
      if (path === headPath) this.#head = value ?? "";
      else if (sessionId !== undefined) {
        if (value === undefined) this.#sessions.delete(sessionId);
        else this.#sessions.set(sessionId, Number(value));
        sessions.push(sessionId);
      } else if (isValidPath(path)) {
        const [before, after] = [this.#nodes.get(path), value === undefined ? undefined : decodeNode(value)];
        this.#replace(path, before, after);
        events.push(...eventsOf(path, before, after));
        if (before !== undefined && before.owner !== 0 && before.czxid !== after?.czxid)
          deleted.push({ path, owner: before.owner });
        // A child may have come and gone during the gap.
        if (isReload && before?.czxid === after?.czxid && before?.pzxid !== after?.pzxid)
          events.push({ kind: "childrenChanged", path });
      }
    }
    for (const listener of this.#listeners) listener({ events, deleted, sessions, isReload });
  }

  #replace(path: string, before: ZNode | undefined, after: ZNode | undefined): void {
    if (after === undefined) this.#nodes.delete(path);
    else this.#nodes.set(path, after);
    if (after === undefined) this.#children.remove(parentOf(path), nameOf(path));
    else if (path !== "/") this.#children.add(parentOf(path), nameOf(path));
    if (before !== undefined) this.#ephemerals.remove(before.owner, path);
    if (after !== undefined && after.owner !== 0) this.#ephemerals.add(after.owner, path);
  }
}

function eventsOf(
  path: string,
  before: ZNode | undefined,
  after: ZNode | undefined,
): readonly WatchedEvent[] {
  if (before?.czxid === after?.czxid)
    return before?.mzxid === after?.mzxid ? [] : [{ kind: "dataChanged", path }];
  const events: WatchedEvent[] = [];
  if (before !== undefined) events.push({ kind: "deleted", path });
  if (after !== undefined) events.push({ kind: "created", path });
  return [...events, { kind: "childrenChanged", path: parentOf(path) }];
}
