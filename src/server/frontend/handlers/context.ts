/** Creates the context shared by all requests of one node. */
import { randomBytes } from "node:crypto";
import type { Socket } from "node:net";
import { LinkedList } from "../../../base/linked-list.ts";
import { isSecure } from "../listener/authenticate.ts";
import { defaultLimits, type ListenerLimits } from "../listener/limits.ts";
import type { HttpServerOptions } from "./contract.ts";
import type { HttpContext, HttpHost } from "./exchange.ts";
import { HistorySearches } from "./history/searches.ts";
import { LeaderGate } from "./leader-gate.ts";
import { Admission } from "./load-shedding/admission.ts";
import { KeepAliveNodes } from "./load-shedding/keepalive-nodes.ts";
import { RequestQueue } from "./load-shedding/request-queue.ts";
import { SliceScheduler } from "./load-shedding/slice-scheduler.ts";
import { FailoverPolls } from "./watch/failover-polls.ts";
import { createWatchers, type Watchers } from "./watch/watchers.ts";

export const realHost: HttpHost = {
  after: (ms, run) => {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
  randomHex: (bytes) => randomBytes(bytes).toString("hex"),
};

export function createContext(
  options: HttpServerOptions,
  limits: ListenerLimits = defaultLimits,
  host: HttpHost = realHost,
  requestQueue: HttpContext["requestQueue"] = new RequestQueue(limits.queuedBytes),
  intake?: HttpContext["intake"],
): HttpContext {
  const after: HttpHost["after"] = (ms, run) => host.after(ms, run);
  let watchers: Watchers | undefined;
  const context: HttpContext = {
    options,
    limits,
    host,
    requestQueue,
    ...(intake && { intake }),
    inFlight: new LinkedList(),
    admission: new Admission(limits),
    leaderGate: new LeaderGate(),
    failoverPolls: new FailoverPolls(after, options.connections),
    keepAliveNodes: new KeepAliveNodes(options.connections),
    scans: new SliceScheduler(() => performance.now(), after),
    historySearches: new HistorySearches(options, host),
    oldestCache: new Map(),
    watchersOf: (node) => (watchers ??= createWatchers(node, after)),
    countWatchers: () => watchers?.size ?? 0,
    connections: new WeakMap(),
    isClosing: false,
  };
  if (options.tls === undefined) return context;
  const urlOf = (member: string): string | undefined => options.urlOf(member)?.replace(/^https:/, "http:");
  // The plain-HTTP context inherits all other fields from the main context. Later changes to those fields
  // therefore apply to both contexts.
  const plain: HttpContext = Object.create(context, { options: { value: { ...options, urlOf } } });
  return Object.assign(context, { plain });
}

/** Returns the context that matches the connection's scheme (http or https). */
export function contextFor(context: HttpContext, socket: Socket): HttpContext {
  return isSecure(socket) ? context : (context.plain ?? context);
}
