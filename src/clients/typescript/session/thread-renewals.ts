/**
 * The work of the renewal thread: renews a process's sessions and tracks their leases, even while the main
 * thread is busy (see `thread-keeper.ts`). A hung process must lose its locks, so renewals stop after `maxStallMs`
 * without a heartbeat from the main thread.
 */
import type { MessagePort } from "node:worker_threads";
import { createRequests, learnEveryMs, type Requests } from "../routing/requests.ts";
import { credentialFiles } from "../transport/credential-files.ts";
import { fallbackOf } from "../transport/credentials.ts";
import type { ClockSample } from "../transport/elapsed.ts";
import { createElapsedClock, type ElapsedClock } from "../transport/elapsed-clock.ts";
import type { ClientHost } from "../transport/host.ts";
import { passedMs } from "../transport/host-clock.ts";
import { renewalOver } from "./keepalive.ts";
import { type Lease, shiftLease } from "./lease.ts";
import { createLeaseKeeper } from "./lease-keeper.ts";
import { MainClock } from "./main-clock.ts";
import { pendingMessages } from "./shared-thread.ts";
import {
  type LeaseReport,
  type LeaseSnapshot,
  type Renewal,
  type RenewalTask,
  tokenWanted,
} from "./thread-keeper.ts";
import { createTokenSource } from "./token-supplier.ts";

type CreateHost = (trust: Pick<ClientHost, "ca" | "token">) => ClientHost;
type SessionMessage = Renewal | LeaseSnapshot | Pick<RenewalTask, "endpoints">;

/** What the thread's sessions share. */
interface ThreadState {
  readonly clock: ElapsedClock;
  readonly mainClock: MainClock;
  readonly createHost: CreateHost;
  /** Sessions with the same configuration and cluster share their discovered node addresses. */
  readonly known: Map<string, Requests>;
  readonly reports: Set<() => void>;
  /** The time of the main thread's last message. */
  aliveAtMs: number;
}

const reportEveryMs = 500;

/** Returns the handler for the main thread's messages. */
export function serveRenewals(
  host: ClientHost,
  createHost: CreateHost,
): (message: ClockSample | RenewalTask) => void {
  const [clock, mainClock] = [createElapsedClock(host), new MainClock()];
  const thread: ThreadState = {
    clock,
    mainClock,
    createHost,
    known: new Map(),
    reports: new Set(),
    aliveAtMs: 0,
  };
  // The main thread cannot sample its clock while it is blocked, so this thread reports its own time at the
  // sampling interval.
  const reportTime = (): void => {
    if (clock.now() - thread.aliveAtMs > 2 * reportEveryMs) for (const report of thread.reports) report();
    host.after(reportEveryMs, reportTime);
  };
  reportTime();
  return (message) => {
    thread.aliveAtMs = clock.now();
    if ("port" in message) renew(thread, message);
    else mainClock.calibrate(message, host.readClocks());
  };
}

function requestsTo({ clock, createHost, known }: ThreadState, task: RenewalTask): Requests {
  const { configured: endpoints, clusterId, lease, trust, hasSupplier, port } = task;
  const create = (token: ClientHost["token"]): Requests => {
    if (task.acceptedToken !== undefined) fallbackOf(token)?.accept(task.acceptedToken);
    const host = createHost({ ca: trust.ca, token });
    if (hasSupplier) port.once("close", () => host.close?.());
    const requests = createRequests({
      endpoints,
      clusterId,
      timeoutMs: lease.leaseMs,
      learnEveryMs,
      host,
    });
    requests.adopt(task.endpoints, task.origin);
    return requests;
  };
  if (hasSupplier) return create(createTokenSource(() => requestToken(port), trust.token, clock.host));
  const key = JSON.stringify([[...endpoints].sort(), clusterId, trust]);
  const shared = known.get(key);
  const requests =
    shared !== undefined && shared.clusterId === (clusterId ?? shared.clusterId)
      ? shared
      : create(trust.token);
  known.set(key, requests);
  maybeAdopt(requests, task.endpoints);
  return requests;
}

/** Once the thread knows any members, its keepalives keep them more current than the main thread's. */
function maybeAdopt(requests: Requests, endpoints: readonly string[]): void {
  if (requests.members.length === 0) requests.adopt(endpoints);
}

function requestToken(port: MessagePort): Promise<string> {
  return new Promise((resolve) => {
    const receive = (message: unknown): void => {
      if (typeof message !== "string") return;
      port.off("message", receive);
      resolve(message);
    };
    port.on("message", receive);
    port.postMessage(tokenWanted);
  });
}

function renew(thread: ThreadState, task: RenewalTask): void {
  const { clock, mainClock, reports } = thread;
  const { port, sessionId, maxStallMs } = task;
  const pending = [...pendingMessages<SessionMessage>(port)];
  const start = pending.findLast((message) => "lease" in message) ?? task;
  for (const [file, content] of task.credentialFiles)
    if (!credentialFiles.has(file)) credentialFiles.set(file, content);
  const requests = requestsTo(thread, task);
  const send = renewalOver(requests, sessionId);
  const ended = new AbortController();
  let renewals = 0;
  const startAtMs = clock.now() - passedMs(start.at, mainClock.translate(clock.host.readClocks()));

  const keeper = createLeaseKeeper({
    clock,
    lease: shiftLease(start.lease, startAtMs - start.lease.nowMs),
    send: (request) => {
      const stalledMs = clock.now() - thread.aliveAtMs;
      return stalledMs > maxStallMs ? Promise.resolve({ kind: "no-response", stalledMs }) : send(request);
    },
  });

  /**
   * Reports the lease to the main thread, which extrapolates the time from the clock reading in the report.
   * The clocks are read before the lease, so that the extrapolated time never lags behind the worker's and
   * the main thread never overestimates how long the lease is valid.
   */
  const report = (): void => {
    const at = mainClock.translate(clock.host.readClocks());
    const { members: endpoints, wasQuiet } = requests;
    port.postMessage({
      at,
      startAt: start.at,
      startAtMs,
      lease: keeper.current(),
      renewals,
      endpoints,
      wasQuiet,
    } satisfies LeaseReport);
  };

  const handleMessage = (message: SessionMessage | string): void => {
    if (typeof message === "string" || "lease" in message) return;
    if ("endpoints" in message) return maybeAdopt(requests, message.endpoints);
    const { renewal, seen } = message;
    void keeper.renew(seen === undefined ? {} : { seen }).then(() => {
      renewals = Math.max(renewals, renewal);
      report();
    });
  };

  for (const message of pending) handleMessage(message);
  port.on("message", handleMessage);
  port.on("close", () => {
    reports.delete(report);
    ended.abort();
  });
  port.on("close", requests.onMembers(report));
  reports.add(report);
  let reported: Lease | undefined;
  const reportIfChanged = (lease: Lease): void => {
    const fields = ["phase", "renewedAtMs", "tries", "stall"] as const;
    if (fields.every((field) => lease[field] === reported?.[field])) return;
    reported = lease;
    report();
  };
  void keeper.keep(ended.signal, reportIfChanged).then(report);
}
