/** Tests atomic multi-lock acquisition with `POST /v1/claims` (Guarantees §7). */
import { afterAll, beforeAll, expect, it } from "vitest";
import { resourcesMax } from "../../../../../src/api/schemas.ts";
import type { HeldClaimView } from "../../../../../src/api/types.ts";
import {
  type ApiTestResponse,
  firstToken as first,
  type ServerFixture,
  securedAccess,
  startServer,
} from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

function claim(sessionId: string, resources: readonly object[], more: object = {}): Promise<ApiTestResponse> {
  return server.request("POST", "/v1/claims", { sessionId, resources, ...more });
}

it("a multi-lock claim has one fencing token, but per-resource sequencers and conflict errors", async () => {
  const mine = await server.openSession();
  const theirs = await server.openSession();
  const resources = [
    { lock: "one/a" },
    { lock: "one/b", mode: "shared" },
    { semaphore: "one/p", capacity: 2 },
  ];

  const { status, body } = await claim(mine, resources, { claimId: "one-1" });
  const held = body as unknown as HeldClaimView;
  const sequencers = held.resources.map(({ sequencer }) => sequencer);
  const checked = await server.request("POST", "/v1/sequencers:check", { sequencers });
  const rejected = await claim(theirs, [{ lock: "one/free" }, { lock: "one/b" }]);

  expect(status).toBe(200);
  expect(held.resources).toMatchObject([
    { lock: "one/a", mode: "exclusive" },
    { lock: "one/b", mode: "shared" },
    { semaphore: "one/p", permits: 1 },
  ]);
  const current = ["one/a", "one/b", "one/p"].map((name) => ({ status: "current", name, fence: held.fence }));
  expect(checked.body["results"]).toMatchObject(current);
  expect([rejected.status, rejected.body["reason"]]).toEqual([423, "held"]);
  expect(rejected.body["blockedBy"]).toMatchObject([{ claimId: "one-1", name: "one/b" }]);
});

it("a waiting multi-lock claim reports which resource blocks it", async () => {
  const mine = await server.openSession();
  const theirs = await server.openSession();
  await server.request("POST", "/v1/claims", { sessionId: theirs, lock: "two/b", claimId: "two-0" });

  const waits = { waitMs: 60_000, pollMs: 0, onDisconnect: "keep" };
  const { status, body } = await claim(mine, [{ lock: "two/a" }, { lock: "two/b" }], waits);
  const oldest = await server.request("GET", "/v1/oldest");

  expect([status, body["reason"], body["position"]]).toEqual([202, "held", 1]);
  expect(body["blockedBy"]).toMatchObject([{ claimId: "two-0", name: "two/b" }]);
  expect(oldest.body["waited"]).toMatchObject([{ lock: "two/b" }]);
  expect(oldest.body["waited"]).toHaveLength(1);
});

it("a multi-lock claim accepts up to the documented number of resources, without duplicates", async () => {
  const mine = await server.openSession();
  const resources = Array.from({ length: resourcesMax }, (_, i) => ({ lock: `many/${i}` }));

  const [atLimit, tooMany, twice] = [
    await claim(mine, resources),
    await claim(mine, [...resources, { lock: "many/more" }]),
    await claim(mine, [{ lock: "many/x" }, { semaphore: "many/x" }]),
  ];

  expect([atLimit.status, tooMany.status, twice.status]).toEqual([200, 422, 422]);
  expect(twice.body["errors"]).toEqual([{ path: "/resources/1/semaphore", message: 'duplicates "many/x"' }]);
});

it("a multi-lock claim requires permission for every name", async () => {
  const secured = await startServer({ http: { access: () => securedAccess } });
  const created = await secured.request(
    "PUT",
    "/v1/tokens/ci",
    { grants: [{ role: "acquire", names: "ci/" }] },
    { "holdfast-token": first },
  );
  const token = { "holdfast-token": String(created.body["token"]) };
  const { sessionId } = (await secured.request("POST", "/v1/sessions", {}, token)).body;
  const acquire = (...names: readonly string[]): Promise<ApiTestResponse> => {
    const resources = names.map((lock) => ({ lock }));
    return secured.request("POST", "/v1/claims", { sessionId, resources }, token);
  };

  const responses = [await acquire("ci/a", "ci/b"), await acquire("ci/c", "other")];
  await secured.close();

  expect(responses.map(({ status }) => status)).toEqual([200, 403]);
});

it("a response lists at most a few hundred of a session's resources", async () => {
  const mine = await server.openSession();
  for (let i = 0; i < 5; i++)
    await claim(
      mine,
      Array.from({ length: resourcesMax }, (_, j) => ({ lock: `wide/${i}/${j}` })),
    );

  const shown = await server.request("GET", `/v1/sessions/${mine}`);
  const page = await server.request("GET", `/v1/sessions/${mine}/claims?pollMs=0`);

  expect([shown.body["claims"], shown.body["claimCount"]]).toEqual([
    expect.objectContaining({ length: 2 }),
    5,
  ]);
  expect([page.body["claims"], page.body["more"]]).toEqual([expect.objectContaining({ length: 4 }), true]);
});
