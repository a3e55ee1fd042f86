/**
 * The next commit: the tree, overlaid with the changes of the writes so far. Each write gets its own zxid.
 * Other bridges see only a commit's final values, so a commit creates, sets or deletes each node at most
 * once.
 */
import { parentOf, sessionPathOf } from "./paths.ts";
import { encodeNode, type Values, type ZNode } from "./records.ts";
import type { Tree } from "./tree.ts";

/** Thrown, before a write has changed anything, if it must wait for the next commit. */
export class NeedsNextCommit extends Error {}

/** Well below the limits of one Redis request, which are 1,024 arguments and 1 MB. */
const keysMax = 300;
const bytesMax = 256 * 1_024;

export class Draft {
  readonly #tree: Tree;
  readonly #nodes = new Map<string, ZNode | undefined>();
  readonly #sessions = new Map<number, number | undefined>();
  /** How much each node's number of children has changed. */
  readonly #growth = new Map<string, number>();
  /** The nodes that have been created, set or deleted, as opposed to updated as a parent. */
  readonly #written = new Set<string>();
  #bytes = 0;
  #zxid: number;
  #nodeCount: number;

  constructor(tree: Tree) {
    this.#tree = tree;
    this.#zxid = tree.zxid;
    this.#nodeCount = tree.nodes.size;
  }

  /** The zxid of the latest write. */
  get zxid(): number {
    return this.#zxid;
  }

  get nodeCount(): number {
    return this.#nodeCount;
  }

  get isFull(): boolean {
    return this.#nodes.size + this.#sessions.size >= keysMax || this.#bytes >= bytesMax;
  }

  node(path: string): ZNode | undefined {
    return this.#nodes.has(path) ? this.#nodes.get(path) : this.#tree.nodes.get(path);
  }

  childCount(path: string): number {
    return this.#tree.childrenOf(path).size + (this.#growth.get(path) ?? 0);
  }

  connectionOf(sessionId: number): number | undefined {
    return this.#sessions.has(sessionId) ? this.#sessions.get(sessionId) : this.#tree.sessions.get(sessionId);
  }

  /** Must be the first call of a write that deletes a session's nodes, which starts a commit of its own. */
  ephemeralsOf(sessionId: number): readonly string[] {
    this.checkUnchanged();
    return [...this.#tree.ephemeralsOf(sessionId)];
  }

  /** Defers a write that changes many nodes until it is the first of its commit. */
  checkUnchanged(): void {
    if (this.#nodes.size > 0) throw new NeedsNextCommit();
  }

  /** Starts a write that has passed its checks, and returns its zxid. `path` is the node that it changes. */
  begin(path?: string, zxidMin = 0): number {
    if (path !== undefined && this.#written.has(path)) throw new NeedsNextCommit();
    this.#zxid = Math.max(this.#zxid + 1, zxidMin);
    return this.#zxid;
  }

  /** `creations` is the parent's new count. */
  create(path: string, node: ZNode, creations: number): void {
    this.write(path, node);
    this.#updateParent(parentOf(path), 1, { creations });
  }

  delete(path: string): void {
    this.write(path, undefined);
    this.#updateParent(parentOf(path), -1, {});
  }

  write(path: string, node: ZNode | undefined): void {
    this.#written.add(path);
    // Events fire in the order of the keys, so the key moves to the end.
    this.#nodes.delete(path);
    this.#put(path, node);
  }

  setConnection(sessionId: number, connection: number | undefined): void {
    this.#sessions.set(sessionId, connection);
  }

  values(): Values {
    return new Map([
      ...Array.from(this.#nodes, ([path, node]) => [path, node && encodeNode(node)] as const),
      ...Array.from(
        this.#sessions,
        ([id, connection]) => [sessionPathOf(id), connection?.toString()] as const,
      ),
    ]);
  }

  #updateParent(path: string, growth: number, fields: Partial<ZNode>): void {
    this.#nodeCount += growth;
    this.#growth.set(path, (this.#growth.get(path) ?? 0) + growth);
    const parent = this.node(path);
    // The parent is missing only if its key was deleted by hand.
    if (parent !== undefined) this.#put(path, { ...parent, ...fields, pzxid: this.#zxid });
  }

  #put(path: string, node: ZNode | undefined): void {
    this.#nodes.set(path, node);
    this.#bytes += path.length + (node?.data?.length ?? 0);
  }
}
