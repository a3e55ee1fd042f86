/** Six incidents. The alert's command and the status page must name the cause, and their advice must resolve it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { endAll, start } from "../../cli/process.ts";
import { launchBrowser } from "../../support/browser.ts";
import { openSession, overloadOf, post } from "../../support/plain-api.ts";
import { SecuredCluster } from "../../support/secured-cluster.ts";
import { slowDiskLauncher } from "../../tools/slow-disk.mjs";

const alerts = parse(
  readFileSync(new URL("../../../docs/deploy/monitoring/alerts.yaml", import.meta.url), "utf8"),
);
const poll = { interval: 1_000, timeout: 120_000 };
let secured: SecuredCluster;
let browser: Browser;

const cli = (line: string) => secured.run(undefined, ...line.split(" "));
const spawn = (line: string) => start(line.split(" "), { environment: secured.environment() });
const url = () => secured.cluster.node("n1").url;

beforeAll(async () => {
  secured = await SecuredCluster.create(1, (yaml) =>
    yaml.replace("memoryBytes: 0", `memoryBytes: ${64 << 20}`),
  );
  secured.configure({ plain: true, anonymous: "read" });
  await secured.start();
  browser = await launchBrowser();
});

afterAll(async () => {
  await endAll();
  await browser.close();
  await secured.cluster.destroy();
});

/** Returns the output of the alert's command, once it and the page, after at most one click, show the cause. */
async function diagnose(alert: string, name: string, cause: RegExp): Promise<string> {
  const rules: { alert: string; annotations: { summary: string } }[] = alerts.groups.flatMap(
    (group: { rules: unknown }) => group.rules,
  );
  const summary = rules.find((rule) => rule.alert === alert)?.annotations.summary ?? "";
  const command = /Run `holdfast (.*?)`/.exec(summary)?.[1]?.replace(/\{\{.*\}\}/, ` ${name}`) ?? "";
  const output = async () => (await cli(command)).stdout;
  await expect.poll(async () => (await output()).replace(/\s+/g, " "), poll).toMatch(cause);
  const page = await browser.newPage();
  await page.goto(url());
  if (name !== "") {
    await page.getByRole("region", { name: "Needs attention" }).getByRole("link", { name }).click();
    await page.getByRole("heading", { name }).waitFor();
  }
  await expect.poll(() => page.locator("main").textContent(), poll).toMatch(cause);
  await page.close();
  return output();
}

/** Runs the suggested command that starts with these words. */
async function follow(output: string, words: string): Promise<void> {
  const command = new RegExp(`holdfast (${words} .*)`).exec(output)?.[1] ?? "";
  expect(await cli(command), output).toMatchObject({ code: 0 });
}

async function untilResolved(): Promise<void> {
  await expect.poll(async () => JSON.parse((await cli("why -o json")).stdout).items, poll).toEqual([]);
}

it("a failed job", async () => {
  const job = "run cron/backup --schedule @daily --time-zone UTC --keep-stderr -- ls";
  await cli(`${job} /no-such-directory`);

  const advice = await diagnose(
    "HoldfastJobFailing",
    "cron/backup",
    /failed with exit code.*no-such-directory/,
  );

  expect(advice).toContain("Fix the cause, then start the job again");
  await cli(job);
  await untilResolved();
});

it("a job that never started", async () => {
  await cli("run cron/report --overdue-after 1s -- true");

  const advice = await diagnose("HoldfastJobOverdue", "cron/report", /it has not run since it became due/);

  expect(advice).toContain("Check that the scheduler is running");
  await cli("run cron/report --overdue-after 1h -- true");
  await untilResolved();
});

it("a hung holder and a dead pipeline", async () => {
  const hung = spawn("run db/migrate -- sleep 600");
  await cli("acquire deploy/prod --as pipeline-7 --ttl 1h");
  await expect.poll(async () => (await cli("why db/migrate")).stdout, poll).toContain("has been held");
  const waiters = [spawn("run db/migrate -- true"), spawn("run deploy/prod -- true")];

  await follow(
    await diagnose("HoldfastWaitsLong", "db/migrate", /The holder is alive.*sleep/),
    "revoke db/migrate",
  );
  await follow(
    await diagnose("HoldfastWaitsLong", "deploy/prod", /its pipeline may have died/),
    "revoke deploy/prod",
  );

  expect((await hung.ended).code).not.toBe(0);
  for (const { ended } of waiters) expect((await ended).code).toBe(0);
  await untilResolved();
});

it("a full budget", async () => {
  const file = join(secured.cluster.directory, "ci.token");
  await secured.admin("token", "set", "ci", "acquire:*", "--to", file);
  const token = readFileSync(file, "utf8").trim();
  const leak = await openSession(url(), token, 15_000);
  const renewal = setInterval(
    () => post(url(), `sessions/${leak.sessionId}:keepalive`, {}, token).catch(() => undefined),
    1_000,
  );
  onTestFinished(() => clearInterval(renewal));
  for (let step = 0; step < 20; step++) await leak.acquire(250);
  expect(overloadOf(await leak.acquire(1))).toBe("claims");

  await follow(
    await diagnose("HoldfastMemoryFills", "", /memory budget is \d+% used.*by access token: ci/),
    "session kill",
  );

  await untilResolved();
});

it("a slow disk", async () => {
  const node = secured.cluster.node("n1");
  await node.stop();
  node.start({ launcher: slowDiskLauncher(300) });
  await secured.leader();
  spawn("run busy --ttl 3s -- sleep 600");

  await diagnose("HoldfastSlowDisk", "", /slow disk.*move it to a faster one/);

  await node.stop();
  await secured.start();
  await untilResolved();
});
