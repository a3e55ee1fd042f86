import { expect, it, onTestFinished } from "vitest";
import { Cluster } from "../../support/cluster.ts";
import { HistoryWriter } from "../check/writer.ts";
import { nowMs } from "./clock.ts";
import { RecordedClient } from "./recorded-client.ts";

it("records the kill of an application whose session has already ended", async () => {
  const cluster = await Cluster.create({ size: 1 });
  onTestFinished(() => cluster.destroy());
  for (const node of cluster.nodes) node.start();
  await cluster.leader();
  const history = new HistoryWriter(nowMs);
  const { urls } = cluster;
  const spec = { seed: 1, urls, ttlMs: 60_000, lockDelayMs: 0, locks: [], semaphores: [], thinkMs: 0 };
  const client = new RecordedClient(
    { name: "app", spec, history, reportViolation: expect.fail, use: async () => undefined },
    { isConnected: false, hasThread: false },
  );
  const post = (path: string, body: Record<string, unknown>) =>
    client.request({ method: "POST", path: `/v1/sessions${path}`, body });
  const sessionId = "27d0af7fdf56e9b6e3e86ff8d6bc4cac";
  const { sessionRef } = await post("", { sessionId, ttlMs: spec.ttlMs });
  await post(`/${sessionRef}:kill`, { reason: "test" });
  await post(`/${sessionId}:keepalive`, {});
  expect(history.operations.at(-1)?.response).toMatchObject({ kind: "gone", reason: "killed" });

  client.kill();

  expect(history.records.abandoned).toMatchObject([{ sessionId }]);
});
