/** Tests the routes of monitored jobs. The records themselves are tested in `test/core/locks/jobs/jobs.test.ts`. */
import { Cron } from "croner";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import type { JobsView } from "../../../../../src/api/types.ts";
import { firstToken as admin, type ServerFixture, securedAccess, startServer } from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { access: () => securedAccess, jobsMax: 8 } });
});

afterAll(() => server.close());

const send = (token: string, method: string, path: string, body?: object) =>
  server.request(method, path, body, { "holdfast-token": token });

async function createToken(name: string, role: string, names: string): Promise<string> {
  return (await send(admin, "PUT", `/v1/tokens/${name}`, { grants: [{ role, names }] })).body[
    "token"
  ] as string;
}

/** Runs one attempt, and returns the response to its start. */
async function attempt(lock: string, report: object, token = admin) {
  const { sessionId } = (await send(token, "POST", "/v1/sessions", {})).body;
  const { claimId } = (await send(token, "POST", "/v1/claims", { sessionId, lock })).body;
  const started = await send(token, "POST", `/v1/claims/${claimId}:start-attempt`, {
    sessionId,
    attemptId: "attempt-1",
    overdueAfterMs: 3_600_000,
  });
  expect((await send(token, "DELETE", `/v1/claims/${claimId}`, { sessionId, ...report })).status).toBe(200);
  return started;
}

const list = async (query: string, token = admin) =>
  (await send(token, "GET", `/v1/jobs?${query}`)).body as unknown as JobsView;

it("lists failing jobs first, in pages, with counts for all pages", async () => {
  await attempt("list/a", { outcome: "succeeded" });
  await attempt("list/c", { outcome: "terminated", cause: "max-hold", exitCode: 0 });
  await attempt("list/b", { outcome: "skipped" });

  const first = await list("prefix=list/&limit=2");
  const second = await list(`prefix=list/&limit=2&cursor=${first.cursor}`);

  expect([...first.items, ...second.items]).toMatchObject([
    { name: "list/c", state: "failing", failures: 1, runs: [{ outcome: "terminated", cause: "max-hold" }] },
    { name: "list/a", state: "ok", lastOutcome: "succeeded", lastSuccessAt: expect.any(String) },
    { name: "list/b", state: "ok", runs: [] },
  ]);
  expect([second.counts, second.cursor]).toEqual([{ overdue: 0, failing: 1, running: 0, ok: 2 }, undefined]);
});

it.each([
  [3, 3],
  [3_221_225_786, undefined],
  [-1, undefined],
])("a release with the exit code %i succeeds, and records %s", async (exitCode, recorded) => {
  await attempt("code", { outcome: "failed", exitCode });

  const [job] = (await list("name=code")).items;

  expect([job?.runs[0]?.outcome, job?.runs[0]?.exitCode]).toEqual(["failed", recorded]);
});

it("shows a job only to callers that may read its name, and lets only operators remove it", async () => {
  const [reader, operator] = [
    await createToken("r", "read", "open/"),
    await createToken("o", "operate", "open/"),
  ];
  for (const name of ["open/a", "secret/a"]) await attempt(name, { outcome: "failed" });

  const seen = await list("", reader);
  const removals = [
    await send(reader, "DELETE", "/v1/jobs/open/a"),
    await send(operator, "DELETE", "/v1/jobs/secret/a"),
    await send(operator, "DELETE", "/v1/jobs/open/a"),
    await send(operator, "DELETE", "/v1/jobs/open/a"),
  ];

  expect([seen.items.map(({ name }) => name), seen.counts.failing]).toEqual([["open/a"], 1]);
  expect(removals.map(({ status, body }) => body["removed"] ?? status)).toEqual([403, 403, true, false]);
});

it("warns of a token's jobs beyond its share with a remedy, and still releases their locks", async () => {
  const ci = await createToken("ci", "acquire", "ci/");
  for (const { name } of (await list("")).items) await send(admin, "DELETE", `/v1/jobs/${name}`);
  const started = [];
  for (const name of "abcde") started.push(await attempt(`ci/${name}`, { outcome: "failed" }, ci));

  expect(started.map(({ body }) => body["warnings"])).toEqual([
    [],
    [],
    [],
    [],
    [{ code: "unmonitored", message: expect.stringContaining("holdfast jobs rm") }],
  ]);
});

it("marks a standby, and leaves it out of the longest waits", async () => {
  const campaign = async (lock: string, standby: boolean) => {
    const { sessionId } = (await send(admin, "POST", "/v1/sessions", {})).body;
    const wait = { waitMs: 60_000, pollMs: 0, onDisconnect: "keep" };
    await send(admin, "POST", "/v1/claims", { sessionId, lock, standby, ...wait });
  };
  for (const lock of ["leader", "leader", "queue", "queue"]) await campaign(lock, lock === "leader");

  expect((await send(admin, "GET", "/v1/locks/leader")).body["queue"]).toMatchObject([{ standby: true }]);
  expect((await send(admin, "GET", "/v1/oldest")).body["waited"]).toMatchObject([{ lock: "queue" }]);
});

it("rejects a schedule for which the cron library finds no time", async () => {
  const nextRun = vi.spyOn(Cron.prototype, "nextRun").mockReturnValue(null);
  onTestFinished(() => nextRun.mockRestore());
  const schedule = { expression: "0 3 * * *", timeZone: "UTC", startedAtMs: Date.now() };
  const id = "0123456789abcdef";

  const response = await send(admin, "POST", "/v1/claims/c:start-attempt", {
    sessionId: id,
    attemptId: id,
    schedule,
  });

  expect(response).toMatchObject({ status: 422, body: { errors: [{ path: "/schedule/expression" }] } });
});
