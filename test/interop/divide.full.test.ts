/** Divides 10,000 keys among 200 TypeScript clients in one process, and prints the figures of docs/reference/benchmarks.md. */
import { expect, it, onTestFinished } from "vitest";
import { nodeDriver } from "../conformance/clients.ts";
import { Driver } from "../conformance/driver.ts";
import { Cluster } from "../support/cluster.ts";
import { pause, until } from "../support/wait.ts";

const keyCount = 10_000;

async function countRequests({ urls }: Cluster): Promise<number> {
  const pages = await Promise.all(urls.map(async (url) => (await fetch(`${url}/metrics`)).text()));
  const counts = pages.join("").matchAll(/^holdfast_http_requests_total\{.*\} (\d+)$/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

it("10,000 keys settle on 200 workers, and a join moves few of them", async () => {
  const cluster = await Cluster.start({ size: 3 });
  const driver = new Driver(nodeDriver("typescript.mjs"), { HOLDFAST_ENDPOINTS: cluster.urls.join() });
  onTestFinished(() => cluster.destroy());
  onTestFinished(() => driver.signal("SIGKILL"));
  const loads = new Map<number, number>();
  let grants = 0;
  driver.onEvent = ({ id, event }) => {
    if (event === "working") grants++;
    loads.set(id, Number(loads.get(id) ?? 0) + Number(event === "working") - Number(event === "signaled"));
  };
  const calls: number[] = [];
  const join = async (count: number) => {
    const clients = Array.from({ length: count }, (_, i) => String(calls.length + i));
    for (const client of clients) await driver.call("open", { client, ttlMs: 15_000 });
    const before = { grants, requests: await countRequests(cluster), atMs: performance.now() };
    for (const client of clients) calls.push(driver.send("divide", { client, name: "queue", keyCount }).id);
    await until(() => {
      const all = calls.map((id) => loads.get(id) ?? 0);
      return all.reduce((sum, load) => sum + load) === keyCount && Math.max(...all) - Math.min(...all) <= 1;
    });
    const seconds = Math.round((performance.now() - before.atMs) / 100) / 10;
    const requests = (await countRequests(cluster)) - before.requests;
    await pause(3_000);
    return { seconds, grants: grants - before.grants, requests };
  };

  const [start, one] = [await join(200), await join(1)];

  console.log({ start, one });
  expect(driver.events.filter(({ event }) => event === "failed")).toEqual([]);
  expect(one.grants).toBeLessThan(250);
});
