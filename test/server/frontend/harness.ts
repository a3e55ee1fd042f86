/**
 * Runs a real member behind a real HTTP server in this process. Storage is in memory, but the driver, state
 * machine and Raft core are the production ones. The clock is real, so tests wait for conditions and never
 * sleep for a fixed duration.
 */

import { createHash } from "node:crypto";
import { connect, type Socket } from "node:net";
import type { FastifyInstance } from "fastify";
import { tokenBytes, tokenOf } from "../../../src/api/tokens.ts";
import { memberName } from "../../../src/base/identity.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import type { TableOptions } from "../../../src/core/locks/packed/table.ts";
import { defaultSettings, type Settings } from "../../../src/core/locks/settings.ts";
import { emptyBoundary } from "../../../src/core/raft/chain.ts";
import { createContext } from "../../../src/server/frontend/handlers/context.ts";
import type { HttpServer, HttpServerOptions } from "../../../src/server/frontend/handlers/contract.ts";
import type { HttpContext } from "../../../src/server/frontend/handlers/exchange.ts";
import { createApp } from "../../../src/server/frontend/http/app.ts";
import { createHttpServer } from "../../../src/server/frontend/http/server.ts";
import { defaultLimits, type ListenerLimits } from "../../../src/server/frontend/listener/limits.ts";
import { Changes } from "../../../src/server/node/change-feed.ts";
import type { HoldfastNode, MemberStatus, NodeStatus } from "../../../src/server/node/contract.ts";
import type { NodeDriver } from "../../../src/server/node/host.ts";
import type { RaftStorage } from "../../../src/server/storage/contract.ts";
import { createTestNode } from "../../../src/testing/node.ts";
import { until } from "../../support/wait.ts";
import { noSnapshots } from "../node/no-snapshots.ts";
import { expectDocumented } from "./documented.ts";

const tickMs = 10;

export interface MemberFixture {
  readonly node: NodeDriver;
  stop(): void;
}

/** Creates storage that always succeeds and, like a real disk, calls back in a later event loop turn. */
function createMemoryStorage(): RaftStorage {
  let step = 0;
  return {
    restored: {
      hardState: { currentTerm: 0, votedFor: undefined },
      boundary: emptyBoundary,
      snapshot: undefined,
      entries: [],
      step: 0,
    },
    get step() {
      return step;
    },
    logBytes: 0,
    write(_step, done) {
      setImmediate(() => {
        step++;
        done(undefined);
      });
    },
    read() {
      throw new Error("this node evicts no entries");
    },
    async close() {},
  };
}

/** Starts a single-member cluster, which elects itself after a few ticks. */
export function startMember(
  settings: Partial<Settings> = {},
  table?: TableOptions,
  limits: NodeLimits = {},
): MemberFixture {
  const storage = createMemoryStorage();
  const node = createTestNode({
    raft: { self: "n1@1", electionTicks: 5 },
    storage,
    ...noSnapshots(undefined, table),
    tickMs,
    clusterId: "test-cluster",
    limits,
    settings: { electionTimeoutMaxMs: 100, ...settings },
    host: {
      monotonicMs: () => performance.now(),
      wallMs: () => Date.now(),
      defer: (turn) => setImmediate(turn),
    },
  });
  const ticker = setInterval(() => node.tick(), tickMs);
  return {
    node,
    stop() {
      clearInterval(ticker);
      node.stop();
    },
  };
}

/** Wraps `node`, replacing the methods given in `overrides`. */
export function delegate(node: HoldfastNode, overrides: Partial<HoldfastNode>): HoldfastNode {
  return {
    get term() {
      return node.term;
    },
    get isServing() {
      return node.isServing;
    },
    get configurationIndex() {
      return node.configurationIndex;
    },
    isLeaderShortOfCpu: false,
    hasApplyBacklog: false,
    clusterId: node.clusterId,
    changes: node.changes,
    notLeading: () => node.notLeading(),
    afterTakeover: (resume) => node.afterTakeover(resume),
    propose: (proposal, reply) => node.propose(proposal, reply),
    keepAlive: (item, reply) => node.keepAlive(item, reply),
    read: (reply) => node.read(reply),
    applyDeferred: () => node.applyDeferred(),
    staleView: () => node.staleView(),
    leaderView: () => node.leaderView(),
    trackRequest: (sessionId, claimId) => node.trackRequest(sessionId, claimId),
    watchClaim: (claimId, listener) => node.watchClaim(claimId, listener),
    watchSession: (sessionId, listener) => node.watchSession(sessionId, listener),
    reserveGrants: (fences) => node.reserveGrants(fences),
    undeliveredAmong: (fences) => node.undeliveredAmong(fences),
    recordResponded: (claimId) => node.recordResponded(claimId),
    abandon: (claimId) => node.abandon(claimId),
    status: () => node.status(),
    transferLeadership: (to) => node.transferLeadership(to),
    changeMembers: (change, more) => node.changeMembers(change, more),
    snapshot: (reply) => node.snapshot(reply),
    snapshotPart: (...args) => node.snapshotPart(...args),
    ...overrides,
  };
}

/** Returns a `urlOf` that looks up members by name and yields undefined for unknown ones. */
export function urlsOf(urls: Readonly<Record<string, string>>): HttpServerOptions["urlOf"] {
  return (member) => (Object.hasOwn(urls, memberName(member)) ? urls[memberName(member)] : undefined);
}

export function memberOf(name: string, more: Partial<MemberStatus> = {}): MemberStatus {
  return {
    name,
    member: `${name}@${Buffer.from(name).toString("hex").padEnd(32, "0")}`,
    role: "follower",
    isLeaving: false,
    state: "up",
    problems: [],
    matchIndex: undefined,
    fetchedBytes: undefined,
    inflightAppends: undefined,
    inflightBytes: undefined,
    roundTripMs: undefined,
    lastContactMs: undefined,
    ...more,
  };
}

export function optionsFor(
  node: HoldfastNode | undefined,
  overrides: Partial<HttpServerOptions> = {},
): HttpServerOptions {
  return {
    name: "n1",
    node: () => node,
    starting: () => "waiting for n2, n3",
    urlOf: urlsOf({ n1: "http://127.0.0.1:7400", n2: "http://127.0.0.1:7401/" }),
    listen: { host: "127.0.0.1", port: 0 },
    bodyBytes: 65_536,
    batchBytes: 1_048_576,
    connections: 100,
    ...overrides,
  };
}

/** Creates the app without a socket, for `inject`. */
export function appFor(
  node: HoldfastNode | undefined,
  overrides: Partial<HttpServerOptions> = {},
): { readonly app: FastifyInstance; readonly context: HttpContext } {
  const context = createContext(optionsFor(node, overrides));
  return { app: createApp(context), context };
}

/** Creates a stub node. Its request-handling methods throw unless the test overrides them. */
export function stubNode(
  overrides: Partial<HoldfastNode> & { readonly quietMs?: number | undefined } = {},
): HoldfastNode {
  const unexpected = (): never => {
    throw new Error("unexpected call to the stub node");
  };
  const state = { ...createLockState(), settings: defaultSettings };
  const { quietMs, ...methods } = { quietMs: 12.4, ...overrides };
  return {
    term: 7,
    isServing: true,
    configurationIndex: 0,
    isLeaderShortOfCpu: false,
    hasApplyBacklog: false,
    clusterId: "test-cluster",
    changes: new Changes(0),
    // Acts as the leader by default, so that tests can send it proposals.
    notLeading: () => undefined,
    afterTakeover: unexpected,
    propose: unexpected,
    keepAlive: unexpected,
    read: unexpected,
    trackRequest: () => () => undefined,
    watchClaim: unexpected,
    watchSession: unexpected,
    reserveGrants: () => ({ kind: "reserved", settle: () => undefined }),
    undeliveredAmong: () => [],
    recordResponded: unexpected,
    abandon: unexpected,
    transferLeadership: unexpected,
    changeMembers: unexpected,
    snapshot: unexpected,
    snapshotPart: unexpected,
    applyDeferred: () => undefined,
    staleView: () => ({ state, clusterTimeMs: state.now, revision: state.revision }),
    leaderView: () => undefined,
    status: () => ({ ...followerOf("n2"), quietMs, stalenessMs: quietMs }),
    ...methods,
  };
}

/** Returns a follower's status. An undefined `leader` means that no leader is known. */
export function followerOf(leader: string | undefined): NodeStatus {
  return {
    name: "n1",
    leader,
    role: "follower",
    term: 7,
    clusterId: "test-cluster",
    commitIndex: 0,
    appliedIndex: 0,
    lastIndex: 0,
    missing: 0,
    problems: [],
    fetching: undefined,
    logBytes: 0,
    isBootstrapped: true,
    isServing: false,
    quietMs: 12.4,
    stalenessMs: 12.4,
    members: [memberOf("n1", { lastContactMs: 0 }), memberOf("n2", { role: "leader", lastContactMs: 12.4 })],
    configuration: { index: 0, phase: "at-rest", isCommitted: true, quorum: 2 },
    joiners: [],
  };
}

export interface ApiTestResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Json;
}

/** Untyped JSON, for tests that inspect a body. */
export interface Json {
  readonly [key: string]: unknown;
}

/** A server on an ephemeral port, with a client for it. */
export interface ServedNode {
  readonly server: HttpServer;
  readonly url: string;
  /** Sends a request over a socket and validates the response against the OpenAPI document. */
  request(
    method: string,
    path: string,
    body?: unknown,
    headers?: Readonly<Record<string, string>>,
  ): Promise<ApiTestResponse>;
}

export interface ServerFixture extends MemberFixture, ServedNode {
  /** Opens a session and returns its ID. */
  openSession(body?: object): Promise<string>;
  close(): Promise<void>;
}

export interface ServeOptions {
  readonly limits?: Partial<ListenerLimits>;
  readonly http?: Partial<HttpServerOptions>;
}

/** Serves any node, including a stub. */
export async function serve(
  node: HoldfastNode | undefined,
  { limits, http }: ServeOptions = {},
): Promise<ServedNode> {
  const server = await createHttpServer(optionsFor(node, http), { ...defaultLimits, ...limits });
  const url = `http://127.0.0.1:${server.port}`;
  return {
    server,
    url,
    async request(method, path, body, headers = {}) {
      const sent = body === undefined || typeof body === "string" ? body : JSON.stringify(body);
      const response = await fetch(url + path, {
        method,
        redirect: "manual",
        headers: {
          ...(body === undefined ? undefined : { "content-type": "application/json" }),
          ...headers,
        },
        ...(sent === undefined ? undefined : { body: sent }),
      });
      const json = (await response.json()) as Json;
      expectDocumented(method, path, { status: response.status, body: json });
      return { status: response.status, headers: Object.fromEntries(response.headers), body: json };
    },
  };
}

export async function startServer(
  options: ServeOptions & {
    readonly settings?: Partial<Settings>;
    readonly nodeLimits?: NodeLimits;
    /** Wraps the node to intercept the server's calls. */
    readonly wrap?: (node: HoldfastNode) => HoldfastNode;
  } = {},
): Promise<ServerFixture> {
  const member = startMember(options.settings, undefined, options.nodeLimits);
  // Otherwise, the leader's entries could appear among a test's own.
  await untilStarted(member);
  const node = options.wrap === undefined ? member.node : options.wrap(member.node);
  const served = await serve(node, options).catch((error) => {
    member.stop();
    throw error;
  });
  return {
    ...member,
    ...served,
    async openSession(body = {}) {
      const { body: session } = await served.request("POST", "/v1/sessions", body);
      return session["sessionId"] as string;
    },
    async close() {
      await served.server.close();
      member.stop();
    },
  };
}

/** The bootstrap admin token of a secured cluster. */
export const firstToken = tokenOf(new Uint8Array(tokenBytes).fill(7));
export const securedAccess = {
  adminHash: () => createHash("sha256").update(firstToken).digest("hex"),
  anonymous: () => "none" as const,
};

/** A raw TCP connection, for sending exact bytes and collecting the server's output. */
export interface RawConnection {
  readonly socket: Socket;
  readonly received: () => string;
  /**
   * Resolves with everything received so far, once the server closes the connection or `isEnough` returns
   * true.
   */
  receive(isEnough?: (text: string) => boolean): Promise<string>;
}

export function rawConnection(port: number, text: string): RawConnection {
  const socket = connect({ port, host: "127.0.0.1" });
  let received = "";
  let isClosed = false;
  socket.on("data", (bytes) => {
    received += bytes.toString("latin1");
  });
  socket.on("error", () => undefined);
  socket.on("close", () => {
    isClosed = true;
  });
  socket.write(text);
  return {
    socket,
    received: () => received,
    async receive(isEnough = () => false) {
      await until(() => isClosed || isEnough(received));
      return received;
    },
  };
}

type NodeLimits = NonNullable<Parameters<typeof createTestNode>[0]["limits"]>;

/** Waits for a new cluster's own entries: the term's no-op, `found`, `raise-version` and `raise-fence`. */
export async function untilStarted({ node }: MemberFixture): Promise<void> {
  await until(() => node.leaderView()?.state.version === newestVersion && node.staleView().revision >= 4);
}
