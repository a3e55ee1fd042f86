/**
 * Fills a node of the smallest supported size with each kind of record, until it rejects or forgets. It must then
 * take a snapshot, and restart on what it has accepted. Each test prints how far it got.
 */
import { Redis } from "ioredis";
import { describe, expect, it, onTestFinished } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { type Filled, Filler, Full, fill, idOf, wide } from "../support/filler.ts";
import { post } from "../support/plain-api.ts";

type Kind = (api: Filler, url: string) => Promise<Filled>;

const nameOf = (i: number | string): string => wide(i, 512);
const longValue = (i: number) => ({ k: wide(i, 4_095) });
const manyKeys = Object.fromEntries(Array.from({ length: 1_365 }, (_, i) => [(1_296 + i).toString(36), ""]));
const termsOf = (i: number | string) => ({ owner: wide(i, 129), latest: wide(i, 129) });
const locksOf = (i: number) => Array.from({ length: 64 }, (_, j) => ({ lock: nameOf(`${i}.${j}`) }));
const reasonOf = (i: number) => ({ reason: wide(i, 257) });
const failureOf = (i: number) => ({ outcome: "failed", jobKey: wide(i, 129), error: wide(i, 2_048) });

/** For records that the node must reject in the end. */
function untilRejected(add: (api: Filler, i: number) => Promise<unknown>): Kind {
  return async (api) => {
    const filled = await fill(200_000, (i) => add(api, i));
    expect(filled.limit).toBeDefined();
    return filled;
  };
}

/** For records that the node may forget. `count` is more than it keeps. */
function upTo(count: number, add: (api: Filler, i: number) => Promise<unknown>): Kind {
  return (api) => fill(count, (i) => add(api, i));
}

/** Fills the node with the cheapest holds, and then makes each of them cost more. */
function afterIdleHolds(change: (api: Filler, i: number) => Promise<unknown>): Kind {
  return async (api) => {
    const held: number[] = [];
    const filled = await fill(200_000, async (i) => {
      await api.acquire(i, { lock: `l${i}` });
      held.push(i);
    });
    await fill(held.length, (at) => change(api, held[at] as number));
    return filled;
  };
}

async function kill(api: Filler, sessionRef: string | undefined, i: number): Promise<void> {
  await api.send("POST", `sessions/${sessionRef}:kill`, reasonOf(i));
}

function redisKeys(commandOf: (i: number) => readonly string[]): Kind {
  return (_, url) => {
    const redis = new Redis(Number(new URL(url).port), "127.0.0.1", { retryStrategy: () => null });
    onTestFinished(() => redis.disconnect());
    return fill(200_000, async (i) => {
      const [command = "", ...words] = commandOf(i);
      await redis.call(command, wide(i, 500), ...words).catch((error: Error) => {
        throw error.message.startsWith("TRYAGAIN") ? new Full("TRYAGAIN") : error;
      });
    });
  };
}

const kinds: Readonly<Record<string, Kind>> = {
  "sessions with long metadata": untilRejected((api, i) => api.open(idOf(i), { metadata: longValue(i) })),
  "sessions with many metadata keys": untilRejected((api, i) => api.open(idOf(i), { metadata: manyKeys })),
  "ended sessions": upTo(12_000, async (api, i) => kill(api, (await api.open(idOf(i))).body.sessionRef, i)),
  "named holders with a loss": untilRejected(async (api, i) => {
    const sessionId = `as.${String(i).padStart(40, "0")}`;
    const { body } = await api.open(sessionId, { lockDelayMs: 0 });
    await api.send("POST", "claims", { sessionId, claimId: idOf(i), lock: `l${i}` });
    await api.send("POST", `sessions/${body.sessionRef}:kill`, { ...reasonOf(i), holderIsGone: true });
  }),
  "step leases": untilRejected(async (api, i) => {
    await api.acquire(0, { lock: "held" });
    const stepOf = { sessionId: (await api.session(0)).sessionId, claimId: idOf(0) };
    await api.open(idOf(i), { stepOf });
  }),
  "killed step leases": untilRejected(async (api, i) => {
    const stepOf = { sessionId: (await api.session(0)).sessionId, claimId: `c${i >> 6}` };
    await api.send("POST", "claims", { ...stepOf, lock: stepOf.claimId });
    await kill(api, (await api.open(idOf(i), { stepOf })).body.sessionRef, i);
  }),
  "held claims": untilRejected((api, i) => api.acquire(i, { lock: nameOf(i), ...termsOf(i) })),
  "held claims with long metadata": untilRejected((api, i) =>
    api.acquire(i, { lock: nameOf(i), metadata: longValue(i) }),
  ),
  "held claims with many metadata keys": untilRejected((api, i) =>
    api.acquire(i, { lock: nameOf(i), metadata: manyKeys }),
  ),
  "waiting claims": untilRejected((api, i) =>
    api.acquire(i, {
      lock: nameOf(i % 100),
      waitMs: 3_600_000,
      pollMs: 0,
      onDisconnect: "keep",
      ...termsOf(i),
    }),
  ),
  "multi-lock claims": untilRejected((api, i) => api.acquire(i, { resources: locksOf(i) })),
  "released multi-lock claims": upTo(1_500, async (api, i) => {
    await api.acquire(i, { resources: locksOf(i) });
    await api.onClaim(i, "release");
  }),
  "rejected claims": upTo(40_000, (api, i) => api.acquire(i, { lock: nameOf(0), ...termsOf(i) }, 423)),
  "rejected claims whose blockers have ended": upTo(3_000, async (api, i) => {
    const lock = `l${i}`;
    const ids = Array.from({ length: 8 }, (_, j) => idOf(`${i}.${j}`));
    const share = async (sessionId: string): Promise<void> => {
      await api.open(sessionId);
      await api.send("POST", "claims", { sessionId, lock, mode: "shared", owner: wide(sessionId, 129) });
    };
    await Promise.all(ids.map(share));
    await api.acquire(i, { lock }, 423);
    await Promise.all(ids.map((id) => api.send("DELETE", `sessions/${id}`, {})));
  }),
  "withdrawn claims": upTo(100_000, (api, i) => api.onClaim(i, "release")),
  "lock-delays": untilRejected(async (api, i) => {
    await api.acquire(i, { lock: nameOf(i), minHoldMs: 3_600_000, ...termsOf(i) });
    await api.onClaim(i, "release");
  }),
  "hand-backs": untilRejected(async (api, i) => {
    await api.acquire(i, { lock: nameOf(i), ...termsOf(i) });
    await api.send("POST", `claims/${idOf(i)}:revoke`, reasonOf(i));
  }),
  "idle holds that become hand-backs": afterIdleHolds(async (api, i) => {
    if (i % 1_000 === 0) await kill(api, (await api.session(i)).sessionRef, i);
  }),
  "idle holds that are being revoked": afterIdleHolds((api, i) =>
    api.send("POST", `claims/${idOf(i)}:revoke`, { ...reasonOf(i), inMs: 3_600_000 }),
  ),
  "idle holds with reports": afterIdleHolds((api, i) => api.onClaim(i, "report", failureOf(i))),
  "persistent semaphores": untilRejected((api, i) =>
    api.send("PUT", `semaphores/${encodeURIComponent(nameOf(i))}`, { capacity: 1 }),
  ),
  notes: untilRejected(async (api, i) => {
    await api.acquire(i, { lock: nameOf(i) });
    await api.onClaim(i, "note", { note: wide(i, 4_096) });
    await api.onClaim(i, "release");
  }),
  "job keys": untilRejected(async (api, i) => {
    await api.acquire(i, { lock: nameOf(i) });
    for (let key = 0; key < 3; key++) await api.onClaim(i, "note", { note: wide(key, 4_096), once: true });
    await api.onClaim(i, "release");
  }),
  "jobs and attempts": upTo(1_200, async (api, i) => {
    await api.acquire(i, { lock: nameOf(i) });
    for (let run = 0; run < 15; run++) {
      const attemptId = idOf(`${i}_${run}`);
      const { jobKey } = failureOf(i);
      await api.onClaim(i, "start-attempt", { attemptId, step: true, overdueAfterMs: 60_000, jobKey });
      await api.onClaim(i, "report", { attemptId, ...failureOf(i) });
    }
  }),
  "access tokens": untilRejected((api, i) =>
    api.send("PUT", `tokens/${idOf(i)}`, {
      grants: locksOf(i).map(({ lock }) => ({ role: "read", names: lock })),
    }),
  ),
  "Redis keys": redisKeys((i) => ["SET", wide(i, 4_000)]),
  "Redis sorted sets": redisKeys((i) => [
    "ZADD",
    ...Array.from({ length: 150 }, (_, j) => ["1", wide(`${i}.${j}`, 16)]).flat(),
  ]),
};

describe.each([
  ["an old generation of 128 MiB", "--max-old-space-size=128"],
  ["the default heap", ""],
])("a node of 256 MiB with %s", (_, nodeOptions) => {
  it.for(Object.entries(kinds))(
    "snapshots and restarts when it is full of %s",
    async ([name, kind], { annotate }) => {
      const cluster = await Cluster.create({ size: 1 });
      onTestFinished(() => cluster.destroy());
      const node = cluster.node("n1");
      const environment = { HOLDFAST_NODE_MEMORY_BYTES: String(256 << 20), NODE_OPTIONS: nodeOptions };
      node.start({ environment });
      await cluster.ready(node);

      const { count, limit } = await kind(await Filler.connect(node.url), node.url).catch(async (cause) => {
        throw new Error(`${cause}\n${node.stderr.slice(-4_000)}`, { cause });
      });

      await annotate(
        `${name}: ${count} accepted, ${limit === undefined ? "none rejected" : `then rejected (${limit})`}`,
      );
      expect(count).toBeGreaterThan(0);
      const snapshot = await post(node.url, "cluster:snapshot");
      await annotate(`snapshot: ${snapshot.status}`);
      // Ending a hold is never rejected. The node then restarts from its log (docs/internals/memory.md).
      const isExcused = name.startsWith("idle holds that") && snapshot.body.reason === "snapshot";
      if (!isExcused) expect.soft(snapshot, node.stderr.slice(-2_000)).toMatchObject({ status: 200 });
      await node.kill();
      node.start({ environment });
      await cluster.ready(node);
    },
  );
});
