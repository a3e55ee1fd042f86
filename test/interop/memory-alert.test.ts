/** One access token leaks locks, watched by Prometheus. The operator follows "When memory fills" in sizing.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { openSession, overloadOf } from "../support/plain-api.ts";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { prometheus, startPrometheus } from "./prometheus.ts";

it.skipIf(prometheus === undefined)(
  "a leak fires an alert before the first rejection, and stops no other token",
  async () => {
    const secured = await SecuredCluster.create(1, (yaml) =>
      yaml.replace("memoryBytes: 0", `memoryBytes: ${64 << 20}`),
    );
    const { cluster } = secured;
    onTestFinished(() => cluster.destroy());
    secured.configure({ plain: true });
    await secured.start();
    const fileOf = (name: string) => join(cluster.directory, `${name}.token`);
    const tokenOf = async (name: string, grant: string) => {
      await secured.admin("token", "set", name, grant, "--to", fileOf(name));
      return readFileSync(fileOf(name), "utf8").trim();
    };
    const query = await startPrometheus(cluster, await tokenOf("prometheus", "monitor"));
    const alerts = () => query('ALERTS{alertname="HoldfastMemoryFills",alertstate="firing",job="named"}');
    const leak = await openSession(cluster.node("n1").url, await tokenOf("ci", "acquire:*"));
    await tokenOf("other", "acquire:*");
    const runAs = async (file?: string) => (await secured.run(file, "run", "job", "--", "true")).code;
    const poll = { interval: 250 };

    // Each step takes 6% of the budget.
    for (let step = 0; step < 11; step++) expect(overloadOf(await leak.acquire(250))).toBeUndefined();
    await expect
      .poll(() => query('min_over_time(holdfast_claims{state="held"}[3s]) == 2750'), poll)
      .not.toEqual([]);
    expect(await alerts()).toEqual([]);
    for (let step = 0; step < 3; step++) expect(overloadOf(await leak.acquire(250))).toBeUndefined();
    await expect.poll(alerts, poll).toHaveLength(1);
    for (let step = 0; step < 6; step++) await leak.acquire(250);

    expect(overloadOf(await leak.acquire(1))).toBe("claims");
    expect([await runAs(fileOf("other")), await runAs()]).toEqual([0, 0]);
    expect(await query("topk(1, holdfast_state_consumer_bytes)")).toMatchObject([
      { metric: { consumer: "ci" } },
    ]);
    expect(await secured.admin("cluster", "status")).toMatch(/by token\W+ci 4\.\d+ MiB/);

    await secured.admin("session", "kill", "--of-token", "ci", "--reason", "leak", "--holder-is-gone");

    await expect.poll(alerts, poll).toEqual([]);
    expect(await runAs(fileOf("ci"))).toBe(0);
  },
);
