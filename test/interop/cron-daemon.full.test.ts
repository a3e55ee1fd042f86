/** Three cron daemons, each in namespaces of its own, run the guide's crontab and script every minute. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import type { JobsView } from "../../src/api/types.ts";
import { commandLine, startFile } from "../cli/process.ts";
import { recipeFiles } from "../e2e/recipe-files.ts";
import { Cluster, eventually, holdfast } from "../support/cluster.ts";
import { readManual } from "../support/manual.ts";

/** Hides this machine's own crontabs from the daemon. */
const boot = `
  for path in /run /etc/cron.d /var/spool/cron/crontabs; do mount -t tmpfs -o mode=755 none $path; done
  mount --bind "$2/empty" /etc/crontab
  hostname "$1"
  crontab "$2/crontab"
  exec /usr/sbin/cron -f`;

const report = `#!/bin/sh
echo "began $HOLDFAST_SCHEDULED_AT $(hostname)" >> log
sleep 8
echo "finished $HOLDFAST_SCHEDULED_AT $(hostname)" >> log
`;

function install({ directory, urls }: Cluster): string {
  const path = join(directory, "jobs");
  const crontab = (/```\n(PATH=.*?)```/s.exec(readManual("guides/scheduled-jobs.md"))?.[1] ?? "")
    .replace("PATH=", `MAILTO=""\nPATH=${path}:`)
    .replace(/https:.*/, urls.join())
    .replace(/HOLDFAST_CA=.*\n/, "")
    .replaceAll("/opt/jobs", path);
  const script = recipeFiles().get("nightly.sh") ?? "";
  const files = {
    crontab,
    "nightly.sh": script,
    report,
    holdfast: `#!/bin/sh\nexec ${commandLine([])} "$@"\n`,
    empty: "",
    log: "",
  };
  mkdirSync(path);
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(path, name), text.replace("0 3 * * 1-5", "* * * * *"), { mode: 0o755 });
  return path;
}

it("a cron job succeeds once per minute through a failover and two outages, and resumes after a killed host", {
  timeout: 900_000,
}, async () => {
  const cluster = await Cluster.start();
  onTestFinished(() => cluster.destroy());
  const path = install(cluster);
  const createToken = ["token", "set", "cron", "acquire:cron/", "--to", join(path, "cron.token")];
  await eventually(
    async () => (await holdfast(createToken, cluster.urls)).code === 0,
    () => "no token was created",
  );
  const namespaces = ["--mount", "--uts", "--pid", "--mount-proc", "--kill-child"];
  const hosts = new Map(
    ["alder", "birch", "cedar"].map((name) => [
      name,
      startFile("unshare", [...namespaces, "sh", "-ec", boot, "boot", name, path]),
    ]),
  );
  onTestFinished(() => {
    for (const { child } of hosts.values()) child.kill("SIGKILL");
  });
  const logged = (word: string) =>
    [...readFileSync(join(path, "log"), "utf8").matchAll(new RegExp(`^${word} (.*)`, "gm"))].map(
      ([, run = ""]) => run,
    );
  const poll = { timeout: 240_000, interval: 200 };
  const untilLogged = (word: string, count: number) =>
    expect.poll(() => logged(word).length, poll).toBeGreaterThanOrEqual(count);
  const outage = async (ms: number, nodes = cluster.nodes) => {
    await Promise.all(nodes.map((node) => node.kill()));
    await sleep(ms);
    for (const node of nodes) node.start();
  };

  await untilLogged("began", 1);
  await outage(5_000, [await cluster.leader()]);
  await untilLogged("finished", 1);
  // This outage covers a start for longer than the default `--timeout`, and the next one covers a success.
  await sleep(58_000 - (Date.now() % 60_000));
  await outage(36_000);
  await untilLogged("began", 3);
  await outage(30_000);
  await untilLogged("began", 4);
  const killed = logged("began")[3] ?? "";
  hosts.get(killed.split(" ")[1] ?? "")?.child.kill("SIGKILL");
  const firstMs = Date.parse(logged("began")[0]?.split(" ")[0] ?? "");
  const finishedMinutes = () =>
    logged("finished").map((run) => (Date.parse(run.split(" ")[0] ?? "") - firstMs) / 60_000);
  await expect.poll(finishedMinutes, poll).toContain(5);

  // The killed host's lease ends as minute 5 begins. That run supersedes the waiting ones if it arrives in time.
  expect(finishedMinutes().join()).toMatch(/^0,1,2,(3,)?(4,)?5$/);
  const recorded = async () => {
    const [job] = (JSON.parse((await holdfast(["jobs", "-o", "json"], cluster.urls)).stdout) as JobsView)
      .items;
    return job?.runs
      .toReversed()
      .map(({ jobKey, host = "", outcome }) => `${jobKey} ${/alder|birch|cedar/.exec(host)} ${outcome}`);
  };
  await expect
    .poll(recorded, { timeout: 30_000, interval: 1_000 })
    .toEqual(logged("began").map((run) => `${run} ${run === killed ? "lost" : "succeeded"}`));
});
