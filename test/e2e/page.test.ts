/** Tests the status page in a real browser against a cluster of real processes. */
import { readFileSync, writeFileSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { audit, launchBrowser, program } from "../support/browser.ts";
import { bodyOf, Cluster, type ClusterNode, eventually } from "../support/cluster.ts";

if (program === undefined)
  console.warn("Skipping the status page browser tests: run `apt-get install chromium`, or set CHROMIUM.");

let browser: Browser;

/** A page and the errors that the browser logged for it, excluding errors caused by a killed node. */
interface WatchedPage {
  readonly page: Page;
  readonly complaints: string[];
}

async function open(url: string, width = 1280): Promise<WatchedPage> {
  const page = await browser.newPage({ viewport: { width, height: 800 } });
  page.setDefaultTimeout(120_000);
  const complaints: string[] = [];
  page.on("console", (message) => {
    // A node that has no leader returns 503 for the changes long poll.
    if (!/net::ERR_|status of 503/.test(message.text())) complaints.push(message.text());
  });
  page.on("pageerror", (error) => complaints.push(error.message));
  page.on("dialog", (dialog) => {
    complaints.push(dialog.message());
    void dialog.dismiss();
  });
  await page.goto(url);
  return { page, complaints };
}

async function post(url: string, path: string, body: object): Promise<Record<string, unknown>> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url + path, { method: "POST", headers, body: JSON.stringify(body) });
  expect(response.status).toBeLessThan(300);
  return (await response.json()) as Record<string, unknown>;
}

/** Opens a session with this label, and uses it to acquire or queue for each lock. Returns the session ID. */
async function claim(url: string, label: string, ...locks: readonly string[]): Promise<string> {
  const session = String((await post(url, "/v1/sessions", { label, ttlMs: 300_000 }))["sessionId"]);
  for (const lock of locks) await enqueue(url, session, lock);
  return session;
}

async function enqueue(url: string, sessionId: string, lock: string): Promise<void> {
  const body = { sessionId, lock, owner: "its one task", waitMs: 300_000, pollMs: 0, onDisconnect: "keep" };
  await post(url, "/v1/claims", body);
}

const fitsViewport = "document.documentElement.scrollWidth <= document.documentElement.clientWidth";

describe.skipIf(program === undefined)("the status page in a browser", () => {
  beforeAll(async () => {
    browser = await launchBrowser();
  });

  afterAll(() => browser.close());

  describe("on an unsecured three-node cluster", () => {
    let cluster: Cluster;
    let leader: ClusterNode;
    let follower: ClusterNode;

    beforeAll(async () => {
      cluster = await Cluster.start();
      leader = await cluster.leader();
      follower = cluster.nodes.find((node) => node !== leader) as ClusterNode;
    });

    afterAll(() => cluster.destroy());

    it("renders hostile names and labels as text, without overflowing a phone-sized viewport", async () => {
      const names = [
        `<img src=x onerror="alert('name')">`,
        `"'><script>alert("name")</script>`,
        "invoice\u202efdp.exe",
        "w".repeat(512),
      ];
      await claim(leader.url, `<svg onload=alert("label")>`, ...names);
      await claim(leader.url, "", "of nobody");

      const { page, complaints } = await open(`${follower.url}/`, 390);

      const main = page.locator("main");
      for (const text of [...names.slice(0, 2), "invoiceU+202Efdp.exe", `<svg onload=alert("label")>`])
        await main.getByText(text, { exact: true }).first().waitFor();
      await main
        .getByText(/^session [0-9a-f]{16}$/)
        .first()
        .waitFor();
      expect(await page.evaluate(fitsViewport)).toBe(true);
      await page
        .getByRole("link", { name: names[3] as string })
        .first()
        .click();
      await page.getByRole("heading", { name: names[3] as string }).waitFor();
      expect(await page.evaluate(fitsViewport)).toBe(true);
      expect(await page.locator("img, svg:not(.chart > svg), main script").count()).toBe(0);
      expect(complaints).toEqual([]);
      await page.close();
    });

    it("shows the wait-for chain down to the first holder that is not itself waiting", async () => {
      const worker = await claim(leader.url, "worker", "a/3");
      await claim(leader.url, "second", "a/2", "a/3");
      await claim(leader.url, "first", "a/1", "a/2");

      const { page, complaints } = await open(`${follower.url}/`);
      await page.getByRole("searchbox").fill("a/");
      await page.getByRole("heading", { name: "In use" }).waitFor();
      await page.getByRole("link", { name: "a/1" }).first().click();

      const last = page.getByRole("table", { name: "Recent events" });
      await last.getByRole("row", { name: /first [0-9a-f]{16} acquired/ }).waitFor();
      const chain = page.getByRole("region", { name: "Wait chain" });
      const links = chain.getByRole("link");
      await expect.poll(() => links.allTextContents()).toEqual(["first", "a/2", "second", "a/3", "worker"]);
      await chain.getByText("is the root blocker: check this holder").waitFor();
      expect(page.url()).toBe(`${follower.url}/#lock=a%2F1`);
      await fetch(`${leader.url}/v1/sessions/${worker}`, { method: "DELETE" });
      await expect.poll(() => links.allTextContents()).toEqual(["first", "a/2", "second"]);
      expect(complaints).toEqual([]);
      await page.close();
    });

    it("lets an operator revoke a lock on any node, and the holder is notified", async () => {
      for (const { url, id: name } of cluster.nodes) {
        const holder = await claim(leader.url, "stuck", `taken/${name}`);
        const { page, complaints } = await open(`${url}/#lock=taken%2F${name}`);

        await page.getByLabel(/Revoke from stuck.* in five minutes/).fill("hotfix first");
        await page.getByRole("button", { name: "Revoke" }).click();
        await page.getByText("Revocation scheduled. The holder has five minutes to stop.").waitFor();
        await page.getByText(/will be revoked in (5|4) min.*: hotfix first/).waitFor();
        await page.getByText(/must release within 5 min/).waitFor();

        const { revokes } = await post(leader.url, `/v1/sessions/${holder}:keepalive`, {});
        expect(revokes).toMatchObject([{ reason: "hotfix first" }]);
        expect(complaints).toEqual([]);
        await page.close();
      }
    });

    it("clears the revoke form when the lock passes to another holder", async () => {
      const stuck = await claim(leader.url, "stuck", "passed/on");
      await claim(leader.url, "healthy", "passed/on");
      const { page } = await open(`${follower.url}/#lock=passed%2Fon`);
      await page.getByLabel(/Revoke from stuck/).fill("hangs");
      await page.getByRole("button", { name: "Revoke" }).click();
      await page.getByText("Revocation scheduled.").waitFor();

      await fetch(`${leader.url}/v1/sessions/${stuck}`, { method: "DELETE" });

      const reason = await page.getByLabel(/Revoke from healthy/).inputValue();
      const status = await page.locator("#revoke").getByRole("status").textContent();
      expect({ reason, status }).toEqual({ reason: "", status: "" });
      await page.close();
    });

    it("does not show a late revoke response under the next holder", async () => {
      const stuck = await claim(leader.url, "stuck", "late");
      await claim(leader.url, "healthy", "late");
      const { page } = await open(`${follower.url}/#lock=late`);
      await page.route(/:revoke$/, async (route) => {
        const response = await route.fetch();
        await fetch(`${leader.url}/v1/sessions/${stuck}`, { method: "DELETE" });
        await page.getByLabel(/Revoke from healthy/).waitFor();
        await route.fulfill({ response });
      });
      await page.getByLabel(/Revoke from stuck/).fill("hangs");

      await Promise.all([page.waitForResponse(/:revoke$/), page.keyboard.press("Enter")]);
      await claim(leader.url, "newcomer", "late");
      await page.getByRole("table", { name: "Queue" }).getByText("newcomer").waitFor();

      expect(await page.locator("#revoke").getByRole("status").textContent()).toBe("");
      await page.close();
    });

    it("prints a revoke command that cannot affect a later holder", async () => {
      await claim(leader.url, "alone", "printed");

      const { page } = await open(`${follower.url}/#lock=printed`);

      expect(await page.getByText("holdfast revoke").textContent()).toMatch(/ printed --fence \d+ /);
      await page.close();
    });

    it("deselects a revoke command when the lock passes to another holder", async () => {
      const stuck = await claim(leader.url, "stuck", "selected");
      for (const label of ["healthy", "last"]) await claim(leader.url, label, "selected");
      const { page } = await open(`${follower.url}/#lock=selected`);
      await page.getByText("holdfast revoke").click({ clickCount: 3 });
      expect(await page.evaluate("String(getSelection())")).toContain("holdfast revoke");

      await fetch(`${leader.url}/v1/sessions/${stuck}`, { method: "DELETE" });
      await page.getByLabel(/Revoke from healthy/).waitFor();

      expect(await page.evaluate("String(getSelection())")).not.toContain("holdfast revoke");
      await page.close();
    });

    it("does not take an empty later page of jobs for an empty list", async () => {
      const { page } = await open(`${follower.url}/#jobs&cursor=MmE`);

      expect(await page.getByText(/^No job/).textContent()).toBe("No jobs on this page.");
      await page.close();
    });

    it("opens from a link on another site", async () => {
      const { page } = await open("about:blank");
      await page.setContent(`<a href="${follower.url}/">status</a>`);
      const navigation = page.waitForRequest(`${follower.url}/`);

      await page.getByRole("link").click();

      await page.getByText("Healthy: 3 of 3 members reachable").waitFor();
      expect(await (await navigation).headerValue("sec-fetch-site")).toBe("cross-site");
      await page.close();
    });

    it("finds an idle lock, and draws its timeline as text that the keyboard can explore", async () => {
      const name = `idle/<img src=x onerror="alert(1)">`;
      const label = "<script>alert(2)</script>";
      const sessionId = await claim(leader.url, label);
      for (const exitCode of [0, 7]) {
        const { claimId } = await post(leader.url, "/v1/claims", { sessionId, lock: name });
        const headers = { "content-type": "application/json" };
        const body = JSON.stringify({ sessionId, exitCode });
        await fetch(`${leader.url}/v1/claims/${claimId}`, { method: "DELETE", headers, body });
      }
      const { page, complaints } = await open(`${leader.url}/`, 390);

      await page.getByRole("link", { name: "Locks", exact: true }).click();
      await page.getByRole("table", { name: "Idle" }).getByRole("link", { name }).click();
      await page.getByRole("heading", { name }).waitFor();
      const details = page.locator(".details");
      await page.getByRole("link", { name: "30 d" }).focus();
      await page.keyboard.press("Tab");
      await page.keyboard.press("Home");
      await details.getByText("exit code 0").waitFor();
      await page.keyboard.press("ArrowRight");
      await details.getByText("exit code 7").waitFor();

      expect(await details.textContent()).toContain(`${name}: ${label}, exit code 7`);
      expect(await page.locator(".bar.failed").count()).toBe(1);
      expect(await page.locator("img, main script").count()).toBe(0);
      expect(await page.evaluate(fitsViewport)).toBe(true);
      expect(complaints).toEqual([]);
      await page.close();
    });

    it("draws an idle semaphore's timeline on a follower, for a chosen day", async () => {
      const sessionId = await claim(leader.url, "pooled");
      await post(leader.url, "/v1/semaphores/idle-pool:acquire", { sessionId, capacity: 2 });
      await fetch(`${leader.url}/v1/sessions/${sessionId}`, { method: "DELETE" });
      const { page } = await open(`${follower.url}/#semaphore=idle-pool`);
      await page.getByRole("table", { name: "Claims" }).getByText("pooled").waitFor();

      await page.getByLabel("Day").fill("2020-01-31");
      await page.getByRole("button", { name: "Show day" }).click();
      await page.getByText("No claims in this period.").waitFor();

      expect(page.url()).toContain(
        `range=${Date.parse("2020-01-31T00:00")}-${Date.parse("2020-02-01T00:00")}`,
      );
      await page.close();
    });

    it("shows the most contended locks, and gives axe-core nothing to report", async () => {
      const sessions = [];
      for (let i = 0; i < 14; i++) sessions.push(await claim(leader.url, `client ${i}`, "axe/busy"));
      const { page } = await open(`${follower.url}/#find=axe%2F`);
      await page
        .getByRole("table", { name: "Most contended" })
        .getByRole("link", { name: "axe/busy" })
        .waitFor();

      for (const [hash, heading, colorScheme] of [
        ["#find=axe%2F", "Timeline", "light"],
        ["#lock=axe%2Fbusy", "axe/busy", "dark"],
        ["#", "Members", "light"],
        ["#jobs", "Monitored jobs", "dark"],
        ["#sessions", "Open sessions", "light"],
        ["#cluster", "Limits", "dark"],
      ] as const) {
        await page.emulateMedia({ colorScheme });
        await page.evaluate(`location.hash = "${hash}"`);
        await page.getByRole("heading", { name: heading }).first().waitFor();
        expect(await audit(page), hash).toEqual([]);
      }
      await page.close();
      for (const id of sessions) await fetch(`${leader.url}/v1/sessions/${id}`, { method: "DELETE" });
    });

    it("debounces search input and throttles refreshes", async () => {
      const { page } = await open(`${follower.url}/`);
      await page.clock.install({ time: 0 });
      await page.clock.pauseAt(1_000);
      const loaded = page.waitForResponse(/v1\/semaphores/);
      await page.reload();
      await loaded;
      let requests = 0;
      page.on("request", (request) => {
        if (request.url().endsWith("v1/whoami")) requests++;
      });

      await page.getByRole("searchbox").pressSequentially("none/");
      const waits = page.waitForRequest(/v1\/changes/);
      await page.clock.runFor(250);
      await page.getByRole("heading", { name: "In use" }).waitFor();
      await waits;
      const changed = page.waitForResponse(/v1\/changes/);
      await claim(leader.url, "news", "another/name");
      await changed;
      await page.clock.runFor(4_000);
      const again = page.waitForResponse(/v1\/locks/);
      await page.clock.runFor(1_000);
      await again;

      expect(requests).toBe(2);
      await page.close();
    });

    it("sends only the long poll while nothing changes, and keeps updating elapsed times", async () => {
      await claim(leader.url, "keeper", "kept/long");
      const { page, complaints } = await open(`${follower.url}/#lock=kept%2Flong`);
      await page.clock.install({ time: 0 });
      await page.clock.pauseAt(1_000);
      // Simulates an idle node, which holds each long poll and then reports no changes.
      const held: { respond: () => Promise<void> }[] = [];
      let isUnchanged = true;
      const body = () => ({ revision: 1, changes: [], ...(isUnchanged && { unchanged: true }) });
      await page.route(/v1\/changes\?since/, (route) => {
        held.push({ respond: () => route.fulfill({ json: body() }) });
      });
      await page.reload();
      const untilHeldCount = (count: number) =>
        eventually(
          async () => held.length === count,
          () => `expected ${count} pending requests, got ${held.length}`,
        );
      await untilHeldCount(1);
      const requests: string[] = [];
      page.on("request", (request) => requests.push(new URL(request.url()).pathname));
      const time = page.getByRole("table", { name: "Held by" }).getByRole("cell").last();
      const before = await time.textContent();
      const renewal = page.getByText(/renewed its lease/);
      const renewalBefore = await renewal.textContent();

      await page.clock.runFor(9_000);
      await held[0]?.respond();
      await untilHeldCount(2);
      await page.clock.runFor(9_000);

      expect(requests).toEqual(["/v1/changes"]);
      expect(await renewal.textContent()).not.toBe(renewalBefore);
      isUnchanged = false;
      await held[1]?.respond();
      await eventually(
        async () => {
          // The page may not have set its timer yet when the clock first advances, so advance the clock on
          // every poll.
          await page.clock.runFor(1_000);
          return requests.includes("/v1/cluster");
        },
        () => `the page requested only ${requests.join()}`,
      );
      expect(await time.textContent()).not.toBe(before);
      expect(complaints).toEqual([]);
      await page.close();
    });

    it("stops its durations once it learns of a change, until the next refresh", async () => {
      await claim(leader.url, "brief", "brief/hold");
      const { page } = await open(`${follower.url}/#find=brief%2F`);
      await page.clock.install({ time: 0 });
      await page.clock.pauseAt(1_000);
      await page.route(/v1\/changes\?since/, (route) =>
        route.fulfill({ json: { revision: 1, changes: [] } }),
      );
      const polled = page.waitForEvent("requestfinished", (request) => /changes\?since/.test(request.url()));
      await page.reload();
      await polled;
      const durations = (): Promise<readonly string[]> =>
        page.getByRole("table", { name: /In use|Claims/ }).allTextContents();
      await page.clock.runFor(2_000);
      const before = await durations();

      await page.clock.runFor(2_000);

      expect(before).toHaveLength(2);
      expect(await durations()).toEqual(before);
      await page.close();
    });

    it("shows every member's release, on a follower too", async () => {
      const { page } = await open(`${follower.url}/#cluster`);
      await page.getByText("Only the leader knows each member's lag").waitFor();

      expect(await page.getByText(/^release \d+\.\d+\.\d+/).count()).toBe(3);
      await page.close();
    });

    it("sends no requests while the tab is hidden", async () => {
      const { page } = await open(`${follower.url}/`);
      await page.getByText("Healthy: 3 of 3 members reachable").waitFor();
      await page.clock.install();
      // A request that is in flight when the page is hidden must not be shown as an error.
      await page.route(/v1\/oldest/, () => undefined);
      const inFlight = page.waitForRequest(/v1\/oldest/);
      await page.reload();
      await inFlight;
      const show = (state: string): Promise<unknown> =>
        page.evaluate(`Object.defineProperty(document, "visibilityState", { value: "${state}", configurable: true });
          document.dispatchEvent(new Event("visibilitychange"));`);
      await show("hidden");
      await page.unroute(/v1\/oldest/);
      let requests = 0;
      page.on("request", () => requests++);

      await page.clock.runFor(10_000);
      const whileHidden = requests;
      expect(await page.title()).not.toContain("⚠");
      const next = page.waitForRequest(/v1\/cluster/);
      await show("visible");
      await next;

      expect(whileHidden).toBe(0);
      await page.close();
    });

    it("keeps working on a follower when the leader is killed, and reports quorum loss", async () => {
      const atFollower = await open(`${follower.url}/`);
      const atLeader = await open(`${leader.url}/`);
      // On a busy machine, leadership may have moved during the earlier tests.
      await cluster.makeLeader(leader);
      await atFollower.page.getByText(`Healthy: 3 of 3 members reachable. Leader: ${leader.id}.`).waitFor();
      await atLeader.page.getByText("Healthy: 3 of 3 members reachable").waitFor();
      await claim(leader.url, "holder of all", "orders/42");
      await claim(leader.url, "waiter", "orders/42");
      const row = atFollower.page.getByRole("row", { name: /orders\/42 held by holder of all/ });
      await row.first().waitFor();
      await atLeader.page.getByText("orders/42").first().waitFor();
      const link = atFollower.page.getByRole("link", { name: "orders/42" }).first();
      await link.focus();

      await leader.kill();

      await atLeader.page.getByText(`${leader.id} has not responded since`).waitFor();
      const banners = atLeader.page.locator(".banners");
      expect(await banners.textContent()).not.toContain("Healthy");
      expect(await banners.getByRole("link", { name: follower.id }).getAttribute("href")).toBe(
        `${follower.url}/`,
      );
      expect(await atLeader.page.getByText("orders/42").count()).toBeGreaterThan(0);
      const next = await cluster.leader();
      await atFollower.page
        .getByText(
          `Degraded: ${leader.id} unreachable from ${follower.id}. The cluster is still available. Leader: ${next.id}.`,
        )
        .waitFor();
      await row.first().waitFor();
      expect(await atFollower.page.evaluate("document.activeElement.textContent")).toBe("orders/42");

      const last = cluster.nodes.find((node) => node !== leader && node !== follower) as ClusterNode;
      await last.kill();

      await atFollower.page.getByText(`${follower.id} cannot reach a quorum.`).waitFor();
      expect(await atFollower.page.title()).toMatch(/^⚠/);
      await row.first().waitFor();
      expect(atFollower.complaints).toEqual([]);
      await atFollower.page.close();
      await atLeader.page.close();
    });
  });

  it("lists 1,000 jobs with hostile names, failing and overdue ones first, on a phone", async () => {
    const cluster = await Cluster.start({ size: 1 });
    onTestFinished(() => cluster.destroy());
    const [url = ""] = cluster.urls;
    const sessionId = await claim(url, "cron");
    const attempt = async (lock: string, outcome: string, overdueAfterMs = 3_600_000): Promise<void> => {
      const { claimId } = await post(url, "/v1/claims", { sessionId, lock });
      await post(url, `/v1/claims/${claimId}:start-attempt`, {
        sessionId,
        attemptId: "attempt-1",
        overdueAfterMs,
      });
      await post(url, "/v1/batch", {
        operations: [{ op: "release", sessionId, claimId, outcome }],
      });
    };
    const [overdue, ...failing] = [
      "z/overdue",
      `z<img src=x onerror="alert(1)">`,
      "z\u202efdp.exe",
      "z".repeat(512),
    ];
    await attempt(overdue, "succeeded", 1_000);
    for (const outcome of ["succeeded", "skipped", "lost", "succeeded", "terminated", "failed"])
      await Promise.all(failing.map((name) => attempt(name, outcome)));
    for (let group = 0; group < 12; group++)
      await Promise.all(Array.from({ length: 83 }, (_, i) => attempt(`ok/${group}/${i}`, "succeeded")));
    await eventually(
      async () =>
        ((await bodyOf(`${url}/v1/jobs`))?.["counts"] as { overdue?: number } | undefined)?.overdue === 1,
      () => "no job is overdue",
    );

    const { page, complaints } = await open(`${url}/`, 375);

    const jobs = page.getByRole("table", { name: "Jobs: 1 overdue, 3 failing" });
    await jobs.waitFor();
    const rows = jobs.locator("tbody tr");
    expect((await rows.allTextContents()).slice(0, 5)).toEqual([
      expect.stringMatching(/^z\/overdueoverdue by /),
      expect.stringContaining(`${failing[0]}failing: 2 runs in a row`),
      expect.stringContaining(`${failing[2]}failing`),
      expect.stringContaining("zU+202Efdp.exefailing"),
      expect.stringMatching(/^ok\/0\/0ok/),
    ]);
    expect(await page.evaluate(fitsViewport)).toBe(true);
    expect((await jobs.getByText("U+202E", { exact: true }).boundingBox())?.width).toBeGreaterThan(20);
    await page.getByRole("link", { name: "All 1,000 jobs" }).click();
    const names = new Set<string>();
    for (let pages = 1; pages <= 10; pages++) {
      const shown = () => rows.locator("a.name").allTextContents();
      await expect.poll(async () => (await shown()).filter((name) => !names.has(name)).length).toBe(100);
      for (const name of await shown()) names.add(name);
      expect(await page.evaluate(fitsViewport)).toBe(true);
      if (pages < 10) await page.getByRole("link", { name: "More jobs" }).click();
    }
    expect(await page.getByRole("link", { name: "More jobs" }).count()).toBe(0);
    await page.getByRole("link", { name: "Holdfast" }).click();
    await page.getByRole("link", { name: "2 of the last 5 runs succeeded" }).first().click();
    await page.getByRole("heading", { name: failing[0] as string }).waitFor();
    await page.locator(".chart > svg.row").waitFor();
    expect([await page.locator("img, main script").count(), complaints]).toEqual([0, []]);
    await page.close();
  });

  describe("on a secured cluster", () => {
    let cluster: Cluster;
    let token: string;

    beforeAll(async () => {
      cluster = await Cluster.start({ size: 1 });
      const [node] = cluster.nodes as [ClusterNode];
      await claim(node.url, "holder", "secret/name");
      // Retry, because a newly started cluster must first confirm that all its members support tokens.
      const make = async (): Promise<string | undefined> => {
        const made = await fetch(`${node.url}/v1/tokens/reader`, {
          method: "PUT",
          headers: { "content-type": "application/json" },
          body: JSON.stringify({ grants: [{ role: "read", names: "*" }] }),
        });
        return ((await made.json()) as { readonly token?: string }).token;
      };
      token = await eventually(make, () => "no token was created");
      const text = readFileSync(cluster.configPath, "utf8");
      writeFileSync(
        cluster.configPath,
        `${text.replace(/^(# )?security: .*$/m, "")}\nsecurity: { anonymous: none }\n`,
      );
      node.signal("SIGHUP");
      const requiresToken = async (): Promise<boolean> =>
        (await fetch(`${node.url}/v1/cluster`)).status === 401;
      await eventually(requiresToken, () => `the cluster still allows anonymous access\n${node.stderr}`);
    });

    afterAll(() => cluster.destroy());

    it("prompts for a token and shows the permitted data, without persisting the token", async () => {
      const { page, complaints } = await open(`${cluster.urls[0]}/`);
      const field = page.getByLabel("Enter a token with the read role to view locks.");
      await field.waitFor();
      expect(await page.content()).not.toContain("secret/name");

      await field.fill(token);
      await page.keyboard.press("Enter");

      await page.getByRole("link", { name: "secret/name" }).first().click();
      await page.getByText("If the holder is stuck").waitFor();
      expect(await page.getByRole("button", { name: "Revoke" }).count()).toBe(0);
      await page.getByRole("link", { name: "Holdfast" }).click();
      expect(await page.locator("#token").count()).toBe(0);
      expect(page.url()).toBe(`${cluster.urls[0]}/#`);
      expect(await page.context().storageState()).toEqual({ cookies: [], origins: [] });
      expect(await page.evaluate("sessionStorage.length")).toBe(0);
      expect(complaints).toEqual([]);

      // The page must keep the token, even though a restarting node does not recognize the token at first.
      const errorBanner = page.locator(".banner.bad");
      const [node] = cluster.nodes as [ClusterNode];
      await node.stop();
      await errorBanner.waitFor();
      node.start();
      await errorBanner.waitFor({ state: "detached" });
      expect(await field.count()).toBe(0);

      await page.reload();
      await field.waitFor();
      expect(await page.content()).not.toContain("secret/name");
      await page.close();
    });

    it("keeps the token for the tab if the user chooses so, until the user removes it", async () => {
      const { page } = await open(`${cluster.urls[0]}/#all&contains=NAME`);
      await page.getByLabel("Keep the token").check();
      await page.locator("#secret").fill(token);
      await page.keyboard.press("Enter");

      await page.reload();

      await page.getByRole("link", { name: "secret/name" }).first().waitFor();
      await page.getByRole("button", { name: "Forget token" }).click();
      await page.locator("#secret").waitFor();
      expect(await page.evaluate("sessionStorage.length")).toBe(0);
      await page.close();
    });

    it("drops the previous token's data when a replacement is rejected", async () => {
      const { page } = await open(`${cluster.urls[0]}/#sessions`);
      await page.locator("#secret").fill(token);
      await page.keyboard.press("Enter");
      const sessions = page.getByRole("heading", { name: "Open sessions" });
      await sessions.waitFor();
      await page.route(/\/v1\//, (route) => route.fulfill({ status: 401, json: { detail: "Deleted." } }));
      await page.getByRole("link", { name: "Locks", exact: true }).click();

      await page.locator("#secret").fill("wrong");
      await page.unrouteAll();
      await page.keyboard.press("Enter");
      await page.getByText("The token is malformed").waitFor();

      expect([await sessions.count(), await page.getByText("Showing data from").count()]).toEqual([0, 0]);
      await page.close();
    });

    it("explains why a malformed token is rejected", async () => {
      const { page } = await open(`${cluster.urls[0]}/`);

      await page.locator("#secret").fill("hft_wrong");
      await page.getByRole("button", { name: "View locks" }).click();

      await page.getByText("The token is malformed").waitFor();
      await page.close();
    });
  });
});
