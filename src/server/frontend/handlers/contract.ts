/** Options and interface of the HTTP server. The server accesses the node only through `node/contract.ts`. */
import type { Caller } from "../../../api/access.ts";
import type { ClusterView } from "../../../api/types.ts";
import type { HistoryReader } from "../../history/contract.ts";
import type { HoldfastNode } from "../../node/contract.ts";
import type { ReportedBudgets } from "../../node/memory-report.ts";
import type { GateOptions } from "../listener/authenticate.ts";
import type { OnLimit } from "../listener/limits.ts";
import type { OtherProtocol } from "../listener/listener.ts";

/** Records an operator action, or a request that was rejected for lack of permissions. */
export interface AuditEntry {
  readonly caller: Caller;
  /** The client's address. */
  readonly from: string;
  /** `did` is the action, as a route ID. `on` is its target: the name or ID in the request path. */
  readonly did: string;
  readonly on: string;
  readonly status: number;
  readonly requestId: string;
}

/** Transport for forwarding client requests to other members (`forwarding.ts`). */
export interface OtherMembers {
  /**
   * Maximum number of new clients that a follower redirects to the leader every 10 seconds. Further clients
   * stay connected to the follower, which forwards their requests. With 0, HTTP requests are forwarded too.
   */
  readonly redirectedClients: number;
  /** Returns the leader's member ID if this node is connected to the leader. */
  leader(): string | undefined;
  /**
   * Returns false if the message was not sent. Once a message is sent, either it is delivered or
   * `handlePeerDisconnect` is called on both sides.
   */
  send(member: string, message: string): boolean;
  /** Returns the connected members that answer history queries. */
  historyPeers?(): readonly string[];
}

export interface HttpServerOptions extends GateOptions {
  /** This node's name. */
  readonly name: string;
  /** Returns the node once it has joined a cluster. Until then, requests that need the node get 503. */
  node(): HoldfastNode | undefined;
  /** Returns a human-readable reason why `node()` is undefined, such as "waiting for n2, n3". */
  starting(): string;
  /** Returns undefined if the node keeps no history, as does omitting this method. */
  history?(): HistoryReader | undefined;
  /** Supplies the body of `GET /metrics`, which is empty if this option is omitted. */
  readonly metrics?: {
    readonly contentType: string;
    /** Series that name a job are included only if the caller may read that name. */
    text(mayRead: (name: string) => boolean): Promise<string>;
    recordBackup?(): void;
  };
  /** Called for each request and each operation of a batch, served or rejected, with its access token's name. */
  onRequest?(token: string | undefined): void;
  /** Returns the load for the cluster status, or undefined if this node is not the leader. */
  load?(): ClusterView["load"];
  /** Called after each response. `route` is an ID from the route table, or `none`. */
  onResponse?(route: string, status: number, ms: number): void;
  /** Called for each error response, including errors inside a batch response. */
  onRejection?(code: string): void;
  /** Called when a limit rejects a request or closes a connection, in any protocol. */
  readonly onLimit?: OnLimit | undefined;
  /**
   * Returns true if the process is about to exit. The node still serves requests, but `/readyz` reports not
   * ready.
   */
  isStopping?(): boolean;
  /** Returns the reasons for `/stopz` to fail. Default: none. */
  reasonsNotToStop?(): Promise<readonly string[]> | undefined;
  /**
   * Returns a member's client URL, given its ID or (for redirects) its name, or undefined if unknown. The
   * scheme is https if `tls` is set.
   */
  urlOf(member: string): string | undefined;
  /** This node's package version. */
  readonly release?: string;
  /**
   * Returns true if the lowercase host name appears in the cluster file or in a member's address. IP
   * addresses and `localhost` are always accepted. If this method is omitted, all other names are rejected.
   */
  isKnownHost?(name: string): boolean;
  audit?(entry: AuditEntry): void;
  /** Returns the signed form of a sequencer, or undefined if this node has no signing key. */
  sign?(sequencer: string): string | undefined;
  /** If omitted, clients of `GET /v1/connect` are not forwarded and must find the leader themselves. */
  readonly otherMembers?: OtherMembers;
  /** Handles non-HTTP connections on the same port. */
  readonly others?: OtherProtocol;
  readonly listen: { readonly host: string; readonly port: number };
  readonly bodyBytes: number;
  /** Maximum body size of a batch request. */
  readonly batchBytes: number;
  readonly connections: number;
  /** Memory budget for all notes, enforced while this node is the leader. Default: unlimited. */
  readonly noteBytesMax?: number;
  /** Shown in the cluster status. */
  readonly memoryBudgets?: ReportedBudgets;
  /** The limit on monitored jobs, enforced while this node is the leader. Default: 1,000. */
  readonly jobsMax?: number;
  /** The cluster's name, for `GET /v1/cluster`. */
  readonly clusterName?: string;
  /**
   * Called on an unexpected exception, which indicates a bug. After an InvariantError the process must exit,
   * because the node's state cannot be trusted. If this method is omitted, an InvariantError is rethrown as
   * an uncaught exception. Any other error is then emitted as a process warning.
   */
  internalError?(error: unknown, requestId: string): void;
}

export interface HttpServer {
  /** The bound IP address and port. */
  readonly host: string;
  readonly port: number;
  /** Number of connected clients. */
  readonly connections: number;
  /** Number of pending watch requests (`GET /v1/changes`). */
  readonly watchers: number;
  /** Handles a message that another member passed to `OtherMembers.send`. */
  handlePeerMessage(member: string, message: string): void;
  /** Handles the loss of a connection to the given member. */
  handlePeerDisconnect(member: string): void;
  /** Fails in-flight requests with 503 `shutting-down` and closes all connections. Idempotent. */
  close(): Promise<void>;
}
