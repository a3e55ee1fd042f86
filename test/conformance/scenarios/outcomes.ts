/** Each attempt of a job has one outcome, which is the same in every client. */
import { randomUUID } from "node:crypto";
import { expect } from "vitest";
import { type Driver, succeeded } from "../driver.ts";
import { Gateway, problem } from "../gateway.ts";
import { longTtlMs, type Scenario, type Scene, shortTtlMs } from "../scene.ts";

const monitored = { overdueAfterMs: 3_600_000 };

async function runWork(
  scene: Scene,
  client: Driver,
  name: string,
  options: Readonly<Record<string, unknown>>,
): Promise<void> {
  const call = client.send("work", { name: scene.name(name), ...options });
  await scene.untilEvent(client, call, "working");
  await client.call("resume", { hold: call.id });
  if (options["fails"] === true) expect(await call.reply, "the reply to failed work").toHaveProperty("error");
  else await succeeded(call);
}

/** Starts a step of a named holder in a new process. */
async function beginStep(scene: Scene, ttlMs: number, work: object) {
  const { client, proxy } = await scene.client({ as: scene.name("pipeline"), ttlMs });
  const call = client.send("work", { name: scene.name("job"), ...work });
  await scene.untilEvent(client, call, "working");
  return { client, proxy, call };
}

/** Compares the outcomes in the lock's history, oldest first, each as `outcome cause jobKey`. */
async function expectOutcomes(scene: Scene, name: string, expected: readonly string[]): Promise<void> {
  const path = `history?name=${encodeURIComponent(scene.name(name))}`;
  let items: readonly Readonly<Record<string, unknown>>[] = [];
  await scene.until(`the history of ${name}`, async () => {
    ({ items } = await scene.operator.request<{ items: typeof items }>("GET", path));
    return items.length >= expected.length;
  });
  const outcomes = items.map(({ outcome, cause, jobKey }) =>
    [outcome, cause, jobKey].filter(Boolean).join(" "),
  );
  expect(outcomes.toReversed(), name).toEqual(expected);
}

async function jobsOf({ operator, prefix }: Scene): Promise<unknown> {
  return (await operator.request("GET", `jobs?prefix=${encodeURIComponent(prefix)}`))["items"];
}

export const outcomes: readonly Scenario[] = [
  {
    title: "reports one outcome for each callback, monitors a job, and campaigns as a standby",
    needs: ["outcomes"],
    async run(scene) {
      const { client } = await scene.client();

      for (const fails of [false, true]) await runWork(scene, client, "lock", { via: "lock", fails });
      for (const fails of [true, false])
        await runWork(scene, client, "once", { via: "once", fails, ...monitored });
      await client.call("work", { name: scene.name("once"), via: "once", ...monitored });
      await runWork(scene, client, "elect", { via: "elect", fails: true });
      const hung = { via: "lock", maxHoldMs: 3_000, failsOnSignal: true, ...monitored };
      await client.send("work", { name: scene.name("hung"), ...hung }).reply;
      await scene.operator.compete(scene.name("taken"));
      client.send("work", { name: scene.name("taken"), via: "elect" });
      await scene.untilQueued(scene.name("taken"));
      expect((await scene.operator.lock(scene.name("taken"))).queue).toMatchObject([{ standby: true }]);

      await expectOutcomes(scene, "lock", ["succeeded", "failed"]);
      await expectOutcomes(scene, "once", ["failed k", "succeeded k", "skipped k"]);
      await expectOutcomes(scene, "elect", ["failed"]);
      await expectOutcomes(scene, "hung", ["terminated max-hold"]);
      expect(await jobsOf(scene)).toMatchObject([
        { name: scene.name("hung"), state: "failing", lastOutcome: "terminated", failures: 1 },
        { name: scene.name("once"), state: "ok", lastOutcome: "succeeded", failures: 0 },
      ]);
    },
  },
  {
    // These cases are a library's. Every hold of `holdfast run` has a command, whose exit is its outcome.
    title: "reports no outcome for a plain hold or a resignation, and a close as a shutdown",
    needs: ["outcomes", "callbacks"],
    async run(scene) {
      const { client } = await scene.client();

      await client.release(await client.lock(scene.name("lock")));
      await runWork(scene, client, "elect", { via: "elect" });
      const closed = client.send("work", { name: scene.name("closed"), via: "lock", failsOnSignal: true });
      await scene.untilEvent(client, closed, "working");
      await client.call("close");

      await expectOutcomes(scene, "lock", [""]);
      await expectOutcomes(scene, "elect", [""]);
      await expectOutcomes(scene, "closed", ["terminated shutdown"]);
    },
  },
  {
    title: "reports the outcome of each step under a named holder's hold, which continues",
    needs: ["outcomes", "named"],
    async run(scene) {
      const { client } = await scene.client({ as: scene.name("pipeline") });

      await runWork(scene, client, "job", { via: "once", fails: true, ...monitored });
      expect(await jobsOf(scene)).toMatchObject([{ state: "failing", lastOutcome: "failed" }]);
      await runWork(scene, client, "job", { via: "once", ...monitored });

      expect(await jobsOf(scene)).toMatchObject([{ state: "ok", lastOutcome: "succeeded" }]);
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([scene.name("job")]);
    },
  },
  {
    title: "runs a scheduled job once per time, stores its error, and rejects an invalid schedule",
    needs: ["outcomes"],
    async run(scene) {
      const { client } = await scene.client();
      const now = new Date();
      const jobKey = `${now.toISOString().slice(0, 16)}:00Z`;
      const job = { via: "once", schedule: `${now.getUTCMinutes()} ${now.getUTCHours()} * * *` };

      await runWork(scene, client, "job", { ...job, fails: true, keepsError: true });
      await runWork(scene, client, "job", job);
      await client.call("work", { name: scene.name("job"), ...job });
      await runWork(scene, client, "job", { ...job, rerun: true });
      const invalid = await client.send("work", {
        name: scene.name("never"),
        via: "once",
        schedule: "0 0 31 2 *",
      }).reply;

      expect(JSON.stringify(invalid)).toContain("never fires");
      const success = { outcome: "succeeded", jobKey };
      const failure = {
        outcome: "failed",
        jobKey,
        error: expect.stringContaining(`the work failed: ${jobKey}`),
      };
      expect(await jobsOf(scene)).toMatchObject([
        { state: "ok", overdueAfterMs: 60_000, runs: [success, success, failure] },
      ]);
    },
  },
  {
    title: "counts no canceled job as a success, and runs it again",
    needs: ["outcomes", "cancel"],
    async run(scene) {
      const { client } = await scene.client();

      const canceled = await client.send("cancel-job", { name: scene.name("once"), via: "once" }).reply;
      await runWork(scene, client, "once", { via: "once" });
      await client.call("cancel-job", { name: scene.name("monitored"), via: "lock", ...monitored });

      expect(canceled.error).toBe("not-recorded");
      await expectOutcomes(scene, "once", ["terminated k", "succeeded k"]);
      await expectOutcomes(scene, "monitored", ["terminated"]);
      expect(await jobsOf(scene)).toMatchObject([{ state: "failing", lastOutcome: "terminated" }]);
    },
  },
  {
    title: "fails a scheduled call as superseded if a later time has started or succeeded",
    needs: ["outcomes"],
    async run(scene) {
      const { operator } = scene;
      const { client } = await scene.client();
      const job = { name: scene.name("job"), via: "once", schedule: "* * * * *" };
      const stuck = await operator.compete(job.name);
      const waiting = client.send("work", job);
      await scene.untilQueued(job.name);
      const schedule = { expression: job.schedule, timeZone: "UTC", startedAtMs: Date.now() + 240_000 };

      const later = await operator.compete(job.name, { schedule });
      expect((await waiting.reply).error).toBe("superseded");

      await stuck.release();
      await later.granted();
      const path = `claims/${later.claimId}`;
      const attempt = { sessionId: later.sessionId, attemptId: randomUUID(), once: true };
      const { jobKey } = await operator.request("POST", `${path}:start-attempt`, { ...attempt, schedule });
      await operator.request("POST", `${path}:report`, { ...attempt, jobKey, outcome: "succeeded" });
      await later.release();
      expect((await client.send("work", job).reply).error).toBe("superseded");
      await expectOutcomes(scene, "job", ["", "", `succeeded ${String(jobKey)}`, "skipped"]);
    },
  },
  {
    title: "waits for a new cluster to raise its version, and starts no job at an old one",
    needs: ["once", "callbacks"],
    async run(scene) {
      const tooLow = problem(409, "config-conflict", { reason: "version" });
      const rejections = [tooLow, problem(422, "invalid", { errors: [{ path: "/once", unknown: true }] })];

      await Promise.all(
        rejections.map(async (rejection) => {
          const { client, gateway } = await Gateway.start(scene);
          const job = { name: scene.name(`job-${rejection.status}`), key: "k" };
          gateway.interceptStart = () => rejection;
          expect((await client.send("once", job).reply)["message"]).toContain("0.9.0");

          let starts = 0;
          gateway.interceptStart = () => (starts++ === 0 ? tooLow : undefined);
          expect((await client.call("once", job))["ran"]).toBe(true);
        }),
      );
    },
  },
  {
    title: "names the upgrade if a node does not know a scheduled call's fields",
    needs: ["once", "callbacks"],
    async run(scene) {
      const unknown = (path: string) => problem(422, "invalid", { errors: [{ path, unknown: true }] });
      const { client, gateway } = await Gateway.start(scene);
      gateway.intercept = (each) => (gateway.operations.length === 1 ? unknown("/schedule") : each.forward());
      gateway.interceptStart = () => unknown("/once");

      const call = client.send("work", { name: scene.name("job"), via: "once", schedule: "* * * * *" });

      expect((await call.reply)["message"]).toContain("0.9.0");
      expect(client.eventsOf(call)).toEqual([]);
    },
  },
  {
    title: "records a killed step as lost, while another step keeps the hold and succeeds",
    needs: ["outcomes", "named", "callbacks"],
    async run(scene) {
      const [killed, other] = await Promise.all([
        beginStep(scene, shortTtlMs, { via: "lock", ...monitored }),
        beginStep(scene, shortTtlMs, { via: "once" }),
      ]);

      killed.client.signal("SIGKILL");
      await other.client.call("resume", { hold: other.call.id });
      await scene.until("the step's loss", async () =>
        JSON.stringify(await jobsOf(scene)).includes('"lost"'),
      );

      expect(await jobsOf(scene)).toMatchObject([{ state: "failing", runs: [{ outcome: "lost" }] }]);
      expect(await scene.operator.heldUnder(scene.prefix)).toEqual([scene.name("job")]);
    },
  },
  {
    title: "renews a step's lease early, so that a later parallel step does not count as its retry",
    needs: ["outcomes", "named", "callbacks"],
    async run(scene) {
      const killed = await beginStep(scene, longTtlMs, { via: "lock", ...monitored });
      const later = await beginStep(scene, longTtlMs, { via: "lock", ...monitored });
      // The first keepalive may have been in flight when the later step started.
      for (const nth of ["first", "second"]) {
        let isRenewed = false;
        void killed.proxy.response(/"renewAfterMs"/).then(() => (isRenewed = true));
        await scene.until(`the step's ${nth} keepalive`, () => isRenewed);
      }

      killed.client.signal("SIGKILL");
      await later.client.call("resume", { hold: later.call.id });
      await succeeded(later.call);
      const { sessionRef } = await scene.operator.holderOf(scene.name("job"));
      await scene.operator.request("POST", `sessions/${sessionRef}:kill`, { reason: "conformance" });

      expect(await jobsOf(scene)).toMatchObject([{ state: "failing", lastOutcome: "lost" }]);
    },
  },
  {
    title: "waits as a standby only for a monitored job with a key",
    needs: ["outcomes"],
    async run(scene) {
      const { client } = await scene.client();
      const calls = {
        monitored: { via: "once", ...monitored },
        scheduled: { via: "once", schedule: "@daily" },
        unmonitored: { via: "once" },
        keyless: { via: "lock", ...monitored },
      };
      const standbys: string[] = [];

      for (const [kind, work] of Object.entries(calls)) {
        const name = scene.name(kind);
        await runWork(scene, client, kind, work);
        await scene.operator.compete(name);
        client.send("work", { name, ...work });
        await scene.untilQueued(name);
        if ((await scene.operator.lock(name)).queue[0]?.standby === true) standbys.push(kind);
      }

      expect(standbys).toEqual(["monitored", "scheduled"]);
    },
  },
  {
    title: "reports nothing for a job that never gets its guard lock, and waits for that as a standby",
    needs: ["outcomes", "named"],
    async run(scene) {
      const job = { name: scene.name("job"), via: "once", ...monitored };
      const guard = `${job.name}#once`;
      const first = await beginStep(scene, longTtlMs, job);
      const { client } = await scene.client({ as: scene.name("pipeline"), ttlMs: longTtlMs });

      expect(await client.send("work", { ...job, waitMs: 0 }).reply).toHaveProperty("error");
      const spare = client.send("work", job);
      await scene.untilQueued(guard);
      const { queue } = await scene.operator.lock(guard);
      await first.client.call("resume", { hold: first.call.id });
      await Promise.all([succeeded(first.call), succeeded(spare)]);

      expect(await jobsOf(scene)).toMatchObject([{ state: "ok", runs: [{ outcome: "succeeded" }] }]);
      expect(queue).toMatchObject([{ standby: true }]);
    },
  },
  {
    title: "rejects a schedule with overdueAfter before it waits for the lock",
    needs: ["outcomes"],
    async run(scene) {
      const { client } = await scene.client();
      const name = scene.name("job");
      await scene.operator.compete(name);

      const call = client.send("work", { name, via: "once", schedule: "@daily", ...monitored });
      await scene.until("the rejection", async () => {
        expect((await scene.operator.lock(name)).queue).toEqual([]);
        return client.replies.has(call.id);
      });

      await expect(succeeded(call)).rejects.toThrow(/overdue.?after/i);
    },
  },
  {
    title: "reports monitored work that releases its hold early",
    needs: ["outcomes", "callbacks"],
    async run(scene) {
      const { client } = await scene.client();

      await runWork(scene, client, "job", { via: "lock", releases: true, ...monitored });

      expect(await jobsOf(scene)).toMatchObject([{ state: "ok", runs: [{ outcome: "succeeded" }] }]);
    },
  },
];
