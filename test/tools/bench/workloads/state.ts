/** What one node needs for a large state, and for a long history of changes. Both fill it through `/v1/batch`. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { pause } from "../../../support/wait.ts";
import { residentMiBOf, startMeter } from "../processes.ts";
import type { Settings } from "../settings.ts";
import { sum } from "../stats.ts";
import { httpProbe } from "../systems/probes.ts";
import type { Server } from "../systems/system.ts";
import type { Workload } from "./workload.ts";

const sessions = 1_000;
const timeoutMs = 300_000;

const supports = ({ system, nodes }: Settings): boolean => system === "Holdfast" && nodes === 1;

export const largeState: Workload = {
  kind: "destructive",
  defaults: "nodes=1,locks=1000000,rounds=1",
  help: "The node holds the locks, takes a snapshot, and restarts with 100,000 later entries to replay.",
  supports,
  async measure(bed, { locks }) {
    const node = bed.member(0);
    await openSessions(node);
    await acquire(node, "held", locks);
    await takeSnapshot(node);
    const restingMiB = residentMiBOf(bed.servers.pids);
    // The first snapshot may have waited for an automatic one. This one is alone.
    await acquire(node, "more", 1);
    const endMeter = startMeter(bed.servers.pids);
    const bytes = await takeSnapshot(node);
    const { elapsedMs, peakMiB } = endMeter();
    await acquire(node, "released", 50_000);
    await bed.servers.kill();
    const begunMs = performance.now();
    bed.servers.revert("kill", 0);
    await bed.servers.leader();
    return {
      "memory (MiB)": restingMiB,
      "memory during a snapshot (MiB)": peakMiB,
      "snapshot (MiB)": bytes / 2 ** 20,
      "snapshot (s)": elapsedMs / 1_000,
      "restart (s)": (performance.now() - begunMs) / 1_000,
    };
  },
};

export const churn: Workload = {
  kind: "destructive",
  defaults: "nodes=1,locks=1500000,rounds=1",
  help: "Each lock is acquired and released once, which takes a lightly loaded cluster years.",
  supports,
  async measure(bed, { locks }) {
    const node = bed.member(0);
    await openSessions(node);
    const sizes = [bytesIn(node.data)];
    const timer = setInterval(() => sizes.push(bytesIn(node.data)), 250);
    await acquire(node, "released", locks).finally(() => clearInterval(timer));
    return { "largest data directory (MiB)": Math.max(...sizes) / 2 ** 20 };
  },
};

function sessionOf(index: number): string {
  return `held-by-session-${index % sessions}`;
}

async function openSessions(node: Server): Promise<void> {
  for (let i = 0; i < sessions; i++)
    await httpProbe(node, "/v1/sessions", { sessionId: sessionOf(i), ttlMs: 86_400_000 }, timeoutMs);
}

/** Sends batches of 250, eight at a time. */
async function acquire(node: Server, group: "held" | "more" | "released", count: number): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) {
      const length = Math.min(250, count - next);
      const claims = Array.from({ length }, () => ({
        sessionId: sessionOf(next),
        claimId: `${group}-${next++}`,
      }));
      await sendBatch(
        node,
        claims.map((claim) => ({ op: "acquire", ...claim, lock: `lock/${claim.claimId}` })),
      );
      if (group === "released")
        await sendBatch(
          node,
          claims.map((claim) => ({ op: "release", ...claim })),
        );
    }
  };
  await Promise.all(Array.from({ length: 8 }, work));
}

/** Retries while the node is overloaded. The IDs make that idempotent. */
async function sendBatch(node: Server, operations: readonly object[]): Promise<void> {
  for (const deadlineMs = performance.now() + timeoutMs; ; await pause(200)) {
    const response = await httpProbe(node, "/v1/batch", { operations }, timeoutMs);
    const { results } = JSON.parse(response) as { readonly results: readonly { readonly status: number }[] };
    const failed = results.find(({ status }) => status !== 200);
    if (failed === undefined) return;
    if (![429, 503].includes(failed.status) || performance.now() > deadlineMs)
      throw new Error(`an operation was rejected: ${JSON.stringify(failed)}`);
  }
}

/** Returns its size in bytes. */
async function takeSnapshot(node: Server): Promise<number> {
  return Number(JSON.parse(await httpProbe(node, "/v1/cluster:snapshot", {}, timeoutMs)).bytes);
}

function bytesIn(folder: string): number {
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return sum(files.map((file) => statSync(join(folder, file), { throwIfNoEntry: false })?.size ?? 0));
}
