/** The status page with 100,000 locks, 1,000 jobs, hostile names and a restricted token. Prints its timings. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { audit, launchBrowser } from "../../support/browser.ts";
import { openSession, overloadOf, post } from "../../support/plain-api.ts";
import { SecuredCluster } from "../../support/secured-cluster.ts";

const hostile = `team/<img src=x onerror="alert(1)">Needle`;
const directoryOf = (index: number) => (index % 2 === 0 ? "team" : "classified");

async function fill(url: string, token: string): Promise<void> {
  for (let i = 0; i < 100; i++) {
    const { acquire } = await openSession(url, token);
    const fieldsOf = (id: string) => ({ lock: `${directoryOf(i)}/${id}` });
    const results = await Promise.all([1, 2, 3, 4].map(() => acquire(250, fieldsOf)));
    expect(overloadOf(results.flat())).toBeUndefined();
  }
  const { sessionId } = (await post(url, "sessions", { ttlMs: 3_600_000 }, token)).body;
  const jobs = Array.from({ length: 997 }, (_, i) => `${directoryOf(i)}/job/${i}`);
  for (const [i, lock] of [
    hostile,
    "classified/needle",
    `team/\u202e${"w".repeat(500)}`,
    ...jobs,
  ].entries()) {
    const claim = { sessionId, claimId: `job-attempt-number-${i}` };
    await post(url, "claims", { ...claim, lock }, token);
    await post(
      url,
      `claims/${claim.claimId}:start-attempt`,
      { sessionId, attemptId: "attempt-1", overdueAfterMs: 3_600_000 },
      token,
    );
    await post(
      url,
      "batch",
      {
        operations: [{ op: "release", ...claim, outcome: i < 3 ? "failed" : "succeeded" }],
      },
      token,
    );
  }
}

/** Returns the latencies of keepalives while `work` runs. */
async function keepAliveDuring(url: string, token: string, work: Promise<unknown>): Promise<string> {
  const { sessionId } = (await post(url, "sessions", {}, token)).body;
  const times = [];
  const done = work.then(() => true);
  while (!(await Promise.race([done, sleep(20, false)]))) {
    const startedMs = performance.now();
    expect((await post(url, `sessions/${sessionId}:keepalive`, {}, token)).status).toBe(200);
    times.push(Math.round(performance.now() - startedMs));
  }
  times.sort((a, b) => a - b);
  return `median ${times[times.length >> 1]} ms, longest ${times.at(-1)} ms`;
}

it("a large cluster's page shows only the permitted names, and gives axe-core nothing to report", async () => {
  const secured = await SecuredCluster.create(1);
  onTestFinished(() => secured.cluster.destroy());
  secured.configure({ plain: true });
  await secured.start();
  const { url } = secured.cluster.node("n1");
  await secured.admin("token", "set", "team", "read:team/", "--to", join(secured.tls, "team.token"));
  const tokenOf = (name: string) => readFileSync(join(secured.tls, `${name}.token`), "utf8").trim();
  await fill(url, tokenOf("admin"));
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 375, height: 800 } });
  const bodies: Promise<string>[] = [];
  page.on("response", (response) => bodies.push(response.text().catch(() => "")));
  // axe-core takes a whole core, so it gets a pass of its own.
  let audits = false;
  const timed = async (title: string, act: () => Promise<unknown>, heading: string) => {
    const startedMs = performance.now();
    await act();
    await expect.poll(() => page.locator("h1, h2").allTextContents(), { interval: 20 }).toContain(heading);
    console.log(`${title}: ${Math.round(performance.now() - startedMs)} ms`);
    if (audits) expect(await audit(page), title).toEqual([]);
    expect(await page.evaluate("document.documentElement.scrollWidth"), title).toBe(375);
  };
  const click = (name: string, heading: string) =>
    timed(name, () => page.getByRole("link", { name, exact: true }).first().click(), heading);
  const browse = async () => {
    await timed("document", () => page.goto(url), "Overview");
    await page.locator("#secret").fill(tokenOf("team"));
    await timed("first view", () => page.keyboard.press("Enter"), "Needs attention");
    await page.getByText("100,000").first().waitFor();
    await timed("search", () => page.getByRole("searchbox").fill("needle"), "Jobs: 1 failing");
    await page.getByText("Nothing in use matches.").waitFor();
    await click(hostile, "Recent attempts");
    await click("Locks", "In use");
    await page.getByText("This is one page of a longer list.").waitFor();
    await click("Jobs", "Monitored jobs");
    await page.getByRole("link", { name: "failing 2" }).click();
    await expect.poll(() => page.locator("a.name").count()).toBe(2);
    await click("Sessions", "Sessions");
    await click("Cluster", "Limits");
  };

  console.log("keepalives without the page:", await keepAliveDuring(url, tokenOf("admin"), sleep(5_000)));
  console.log("keepalives with the page:", await keepAliveDuring(url, tokenOf("admin"), browse()));
  audits = true;
  await browse();

  await page.close();
  const received = (await Promise.all(bodies)).join();
  expect([received.includes("team/job/"), received.includes("classified")]).toEqual([true, false]);
});
