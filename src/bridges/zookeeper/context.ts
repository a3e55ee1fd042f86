/** The parts of a bridge that all its connections share. */
import type { Requests } from "../../clients/typescript/requests.ts";
import type { Committer } from "./committer.ts";
import type { Feed } from "./feed.ts";
import type { Tree } from "./tree.ts";
import type { Watches } from "./watches.ts";

export interface BridgeContext {
  readonly requests: Requests;
  readonly tree: Tree;
  readonly feed: Feed;
  readonly committer: Committer;
  readonly watches: Watches;
  readonly log: (text: string) => void;
}
