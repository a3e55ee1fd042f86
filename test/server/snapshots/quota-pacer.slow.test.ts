/** Runs the built snapshot process in a real cgroup, beside a process that stands in for a saturated node. */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { encodeEntry } from "../../../src/core/codec/entry.ts";
import { noMembers } from "../../../src/core/raft/configuration.ts";
import { cpuMsOf } from "../../../src/server/snapshots/quota-pacer.ts";
import type { FromMaker } from "../../../src/server/snapshots/snapshot-process.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { canSetQuotas, Quota } from "../../tools/bench/testbed/quota.ts";

const program = new URL("../../../lib/snapshot-main.js", import.meta.url);

function usedMs({ pid }: ChildProcess) {
  return Number(cpuMsOf(Number(pid)));
}

function entriesFrom(index: number) {
  return Array.from({ length: 2_000 }, (_, i) =>
    encodeEntry({ index: index + i, term: 1, time: 0, kind: "noop", data: new Uint8Array(), chain: 0 }),
  );
}

it.skipIf(!canSetQuotas())("a snapshot leaves most of the CPU quota to a saturated node", async () => {
  const [directory, quota] = [temporaryDirectory(), new Quota()];
  const node = spawn("sh", ["-c", "while :; do :; done"]);
  const snapshot = fork(program, { execArgv: [], serialization: "advanced" });
  onTestFinished(async () => {
    for (const child of [node, snapshot]) child.kill("SIGKILL");
    await until(() => quota.maybeRemove());
    directory.remove();
  });
  await once(snapshot, "message");
  quota.setWeight(16);
  for (const { pid } of [node, snapshot]) quota.apply(Number(pid), 200);

  snapshot.on("message", (message: FromMaker) => {
    if (message.kind === "more") snapshot.send({ entries: entriesFrom(message.from) }, () => {});
  });
  const last = { index: 2 ** 40, term: 1, time: 0, chain: 0 };
  const header = { clusterId: "c", last, configuration: { index: 0, configuration: noMembers } };
  const memory = { totalBytes: Infinity, nodePid: node.pid, nodeBytes: 0 };
  snapshot.send({ path: directory.path, order: { base: 0, header }, memory });
  const before = { node: usedMs(node), snapshot: usedMs(snapshot) };
  await until(() => usedMs(node) - before.node >= 2_000, 60_000);

  const share = (usedMs(snapshot) - before.snapshot) / (usedMs(node) - before.node);
  expect(share).toBeGreaterThan(0.05);
  expect(share).toBeLessThan(0.3);
});
