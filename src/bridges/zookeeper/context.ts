/** The parts of a bridge that all its connections share. */
import type { Requests } from "../../clients/typescript/routing/index.ts";
import type { ReadinessCheck } from "../common/monitor.ts";
import type { Committer } from "./committer.ts";
import type { Feed } from "./feed.ts";
import type { RecipeLocks } from "./recipe-locks.ts";
import type { Tree } from "./tree.ts";
import type { Watches } from "./watches.ts";

/** The part of a connection that follows the tree's changes. */
export interface SessionConnection {
  readonly locks: RecipeLocks;
  closeIfReplaced(): void;
}

export interface BridgeContext {
  readonly requests: Requests;
  readonly tree: Tree;
  readonly feed: Feed;
  readonly committer: Committer;
  readonly watches: Watches;
  /** By session ID. */
  readonly connections: Map<number, SessionConnection>;
  readonly nodesMax: number;
  readonly readiness: ReadinessCheck;
  readonly counts: { rejections: number };
  readonly log: (text: string) => void;
}
