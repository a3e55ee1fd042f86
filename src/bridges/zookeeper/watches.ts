/**
 * The one-time watches of a bridge's connections. A read registers its watch in the same step in which it
 * reads the tree, and the tree reports a change in the step that applies it. So a watch fires only for a
 * later change, and before any response that shows this change.
 */

import { SetMap } from "../../base/set-map.ts";
import { Rejection, type WatchedEvent } from "./protocol.ts";

/** As in ZooKeeper, a watch for a node's creation is a data watch. */
export type WatchKind = "data" | "children";

export interface ZNodeWatcher {
  notify(event: WatchedEvent): void;
}

const watchesPerConnectionMax = 10_000;

const firedBy: Readonly<Record<WatchedEvent["kind"], readonly WatchKind[]>> = {
  created: ["data"],
  dataChanged: ["data"],
  deleted: ["data", "children"],
  childrenChanged: ["children"],
};

export class Watches {
  /** Both maps identify a watch by its kind and path. */
  readonly #watchers = new SetMap<string, ZNodeWatcher>();
  readonly #byWatcher = new SetMap<ZNodeWatcher, string>();
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get size(): number {
    return this.#watchers.size;
  }

  has(watcher: ZNodeWatcher, kind: WatchKind, path: string): boolean {
    return this.#byWatcher.get(watcher)?.has(`${kind} ${path}`) === true;
  }

  add(watcher: ZNodeWatcher, kind: WatchKind, path: string): void {
    if (this.has(watcher, kind, path)) return;
    if ((this.#byWatcher.get(watcher)?.size ?? 0) >= watchesPerConnectionMax)
      throw new Rejection("systemError", `a connection can have at most ${watchesPerConnectionMax} watches`);
    if (this.size >= this.#sizeMax)
      throw new Rejection("systemError", `rejected a watch: the bridge has ${this.#sizeMax} (--watches-max)`);
    this.#watchers.add(`${kind} ${path}`, watcher);
    this.#byWatcher.add(watcher, `${kind} ${path}`);
  }

  remove(watcher: ZNodeWatcher, kind: WatchKind, path: string): void {
    this.#watchers.remove(`${kind} ${path}`, watcher);
    this.#byWatcher.remove(watcher, `${kind} ${path}`);
  }

  removeAll(watcher: ZNodeWatcher): void {
    for (const watch of this.#byWatcher.removeAll(watcher)) this.#watchers.remove(watch, watcher);
  }

  /** Notifies each affected watcher once, even if it has both kinds of watch. */
  fire(event: WatchedEvent): void {
    const watchers = firedBy[event.kind].flatMap((kind) => [
      ...(this.#watchers.get(`${kind} ${event.path}`) ?? []),
    ]);
    for (const watcher of watchers) this.fireFor(watcher, event);
  }

  fireFor(watcher: ZNodeWatcher, event: WatchedEvent): void {
    const kinds = firedBy[event.kind].filter((kind) => this.has(watcher, kind, event.path));
    for (const kind of kinds) this.remove(watcher, kind, event.path);
    if (kinds.length > 0) watcher.notify(event);
  }
}
