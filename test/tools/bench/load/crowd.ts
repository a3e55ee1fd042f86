/**
 * W8: clients of the TypeScript library, each with its own connections, one session and one lock. They use no
 * renewal thread, so that thousands fit into one process.
 */
import { Socket, type TcpSocketConnectOpts } from "node:net";
import { pause, until } from "../../../support/wait.ts";
import { type CrowdSpec, hostClockMs, type LoadEvent } from "../spec.ts";
import { cacheSecureContext, distinctCa } from "./independent.ts";
import type { LeasedLock, Library } from "./library.ts";

const concurrentStarts = 16;
const sourceAddresses = 20;

/** Rejects if a client fails to start. */
export async function runCrowd(
  spec: CrowdSpec,
  library: Library<LeasedLock>,
  emit: (event: LoadEvent) => void,
): Promise<void> {
  cacheSecureContext();
  const sockets = spreadSockets();
  const begunMs = hostClockMs();
  const locks = await acquireAll(spec, library);
  const openedMs = hostClockMs() - begunMs;
  emit({ kind: "start" });
  await pause(spec.windowMs);
  const cutOff = [...sockets].filter(
    (each) => `${each.remoteAddress}:${each.remotePort}` === spec.leader.endpoint,
  ).length;
  emit({ kind: "end" });
  // The leader is killed once the windows of all load processes have closed.
  await until(() => !isRunning(spec.leader.pid));
  const renewals = await nextRenewals(locks, spec.afterMs);
  const backAtMs = locks.flatMap((lock) => (lock.signal.aborted ? [] : (renewals.get(lock) ?? [])));
  const reasons = locks.flatMap(({ signal }) => (signal.aborted ? String(signal.reason) : []));
  emit({
    kind: "crowd",
    result: { openedMs, cutOff, backAtMs, lost: reasons.length, reasons: reasons.slice(0, 2) },
  });
}

/**
 * Gives this process's sockets several source addresses, and returns the live set of open sockets. Linux searches
 * linearly for a free local port, which dominates the CPU time at 15,000 connections between two addresses.
 */
function spreadSockets(): ReadonlySet<Socket> {
  const sockets = new Set<Socket>();
  let count = 0;
  Socket.prototype.connect = new Proxy(Socket.prototype.connect, {
    apply(connect, socket: Socket, args: unknown[]) {
      // `net.connect` passes its arguments as one array.
      const options = args.flat()[0] as TcpSocketConnectOpts;
      options.localAddress = `127.0.0.${2 + (count++ % sourceAddresses)}`;
      sockets.add(socket.once("close", () => sockets.delete(socket)));
      return Reflect.apply(connect, socket, args);
    },
  });
  return sockets;
}

async function acquireAll(
  spec: CrowdSpec,
  { createHoldfast }: Library<LeasedLock>,
): Promise<readonly LeasedLock[]> {
  const { endpoints, clients, ttlMs, ca } = spec;
  const begunMs = hostClockMs();
  const locks: LeasedLock[] = [];
  const starters = Array.from({ length: concurrentStarts }, async (_, first) => {
    for (let i = first; i < clients; i += concurrentStarts) {
      await pause(Math.max(0, begunMs + (spec.warmupMs * i) / clients - hostClockMs()));
      // A client discovers the other members. Given all endpoints, it would start at a random one.
      const endpoint = endpoints[spec.isSpread ? i % endpoints.length : 0];
      const client = createHoldfast({
        endpoints: [`${ca === undefined ? "http" : "https"}://${endpoint}`],
        ttlMs,
        maxStallMs: 0,
        ...(ca !== undefined && { ca: distinctCa(ca) }),
      });
      locks.push(await client.lock(`${spec.prefix}/${i}`));
    }
  });
  await Promise.all(starters);
  return locks;
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Returns when each lease was first extended during the next `windowMs`. */
async function nextRenewals(
  locks: readonly LeasedLock[],
  windowMs: number,
): Promise<ReadonlyMap<LeasedLock, number>> {
  const leaseEnds = new Map(locks.map((lock) => [lock, lock.remainingMs() + hostClockMs()]));
  const renewals = new Map<LeasedLock, number>();
  for (const untilMs = hostClockMs() + windowMs; hostClockMs() < untilMs; await pause(250)) {
    const nowMs = hostClockMs();
    for (const [lock, endMs] of leaseEnds) {
      if (nowMs + lock.remainingMs() < endMs + 500) continue;
      renewals.set(lock, nowMs);
      leaseEnds.delete(lock);
    }
  }
  return renewals;
}
