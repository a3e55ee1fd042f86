/** Runs Prometheus with the shipped rules against a secured cluster, and real jobs that go wrong. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { endAll, start } from "../cli/process.ts";
import { startShortCluster } from "../e2e/run-harness.ts";
import { eventually, holdfast } from "../support/cluster.ts";
import { prometheus, startPrometheus } from "./prometheus.ts";

it.skipIf(prometheus === undefined)(
  "a job that fails, hangs, is killed or never starts again fires an alert until it succeeds",
  async () => {
    const cluster = await startShortCluster();
    onTestFinished(() => cluster.destroy());
    onTestFinished(() => endAll());
    const tokenOf = async (name: string, ...grants: string[]) => {
      const path = join(cluster.directory, `${name}.token`);
      const create = async () =>
        (await holdfast(["token", "set", name, ...grants, "--to", path], cluster.urls)).code === 0;
      await eventually(create, () => "no token was created");
      return readFileSync(path, "utf8").trim();
    };
    const [scraper, worker] = [
      await tokenOf("prometheus", "monitor", "read:cron/"),
      await tokenOf("cron", "acquire:cron/"),
    ];
    const text = readFileSync(cluster.configPath, "utf8").replace(/^(# )?security: .*$/m, "");
    writeFileSync(cluster.configPath, `${text}\nsecurity: { anonymous: monitor }\n`);
    for (const node of cluster.nodes) node.signal("SIGHUP");
    const query = await startPrometheus(cluster, scraper);
    const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join(), HOLDFAST_TOKEN: worker };
    const run = (name: string, overdueAfter: string, ...args: string[]) =>
      start(["run", `cron/${name}`, "--overdue-after", overdueAfter, ...args], { environment });
    const alerts = async (selector = 'ALERTS{alertname=~"HoldfastJob.*",alertstate="firing"}') =>
      (await query(selector))
        .map(({ metric }) => `${metric["job"]} ${metric["alertname"]} ${metric["lock"]}`)
        .sort();
    const poll = { timeout: 120_000, interval: 500 };

    const night = [1, 2, 3].map(() => run("healthy", "1h", "--once", "monday", "--", "true").ended);
    const killed = run("killed", "1h", "--ttl", "9s", "-c", "echo started; sleep 600");
    await killed.waitForOutput("stdout", /started/);
    process.kill(killed.pid, "SIGKILL");
    await Promise.all([
      ...night,
      run("fails", "1h", "--", "false").ended,
      run("hangs", "1h", "--max-hold", "4s", "-c", "trap 'exit 0' TERM; sleep 600 & wait").ended,
      run("stops", "3s", "--", "true").ended,
    ]);
    const firing = [
      ...["fails", "hangs", "killed"].map((name) => `named HoldfastJobFailing cron/${name}`),
      "named HoldfastJobOverdue cron/stops",
      "unnamed HoldfastJobFailing undefined",
      "unnamed HoldfastJobOverdue undefined",
    ];
    await expect.poll(() => alerts(), poll).toEqual(firing);

    // Prometheus restarts an alert's clock if a single evaluation does not find it.
    const activeSince = () =>
      query('sort(ALERTS_FOR_STATE{alertname=~"HoldfastJob.*"})').then((all) =>
        all.map(({ value }) => value[1]),
      );
    const before = await activeSince();
    const leader = await cluster.leader();
    await leader.kill();
    const down = `min_over_time(holdfast_raft_term{instance="${new URL(leader.url).host}"}[5s])`;
    await expect.poll(() => query(down), poll).toEqual([]);
    expect([await alerts(), await activeSince()]).toEqual([firing, before]);

    await Promise.all(
      ["fails", "hangs", "killed", "stops"].map((name) => run(name, "1h", "--", "true").ended),
    );
    await expect.poll(() => alerts(), poll).toEqual([]);
    expect(await alerts('max_over_time(ALERTS{lock="cron/healthy"}[1h])')).toEqual([]);
    expect(await query('holdfast_job_failures{lock="cron/healthy"}')).toHaveLength(2);
  },
);
