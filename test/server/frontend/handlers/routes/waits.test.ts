/** Tests wait-for chains (what a holder waits for, and who blocks it) and deadlock rejection. */
import { afterAll, beforeAll, expect, it } from "vitest";
import {
  type ApiTestResponse,
  firstToken as first,
  type ServerFixture,
  securedAccess,
  startServer,
} from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { access: () => securedAccess } });
});

afterAll(() => server.close());

const send = (method: string, path: string, body?: object, token = first): Promise<ApiTestResponse> =>
  server.request(method, path, body, { "holdfast-token": token });

async function openSession(label: string): Promise<string> {
  return String((await send("POST", "/v1/sessions", { label, ttlMs: 60_000 })).body["sessionId"]);
}

/** Acquires with an owner, so that each session counts as one thread of control. */
function acquire(sessionId: string, lock: string): Promise<ApiTestResponse> {
  return send("POST", "/v1/claims", { sessionId, lock, owner: "o", waitMs: 60_000, pollMs: 0 });
}

it("a lock's wait-for chain includes only names that the caller may read, and a cycle is rejected as a deadlock", async () => {
  const { token } = (
    await send("PUT", "/v1/tokens/near", {
      grants: [
        { role: "read", names: "db/1" },
        { role: "read", names: "db/2" },
      ],
    })
  ).body as { readonly token: string };
  const sessions = await Promise.all(["ann", "bob", "cat", "dan"].map(openSession));
  for (const [i, session] of sessions.entries()) await acquire(session, `db/${i + 1}`);
  for (const [i, session] of sessions.slice(0, 3).entries()) await acquire(session, `db/${i + 2}`);

  const { body } = await send("GET", "/v1/locks/db%2F1");
  expect(body["holders"]).toMatchObject([
    {
      label: "ann",
      waitsFor: {
        lock: "db/2",
        reason: "held",
        blockedBy: [
          {
            label: "bob",
            waitsFor: {
              lock: "db/3",
              blockedBy: [{ label: "cat", waitsFor: { lock: "db/4", blockedBy: [{ label: "dan" }] } }],
            },
          },
        ],
      },
    },
  ]);
  expect(JSON.stringify(body)).not.toContain('"dan","waitsFor"');
  const restricted = (await send("GET", "/v1/locks/db%2F1", undefined, token)).body;
  expect(restricted["holders"]).toMatchObject([
    { waitsFor: { lock: "db/2", blockedBy: [{ label: "bob" }] } },
  ]);
  expect(JSON.stringify(restricted)).not.toContain("db/3");

  const rejected = await acquire(sessions[3] ?? "", "db/1");
  expect(rejected).toMatchObject({
    status: 409,
    body: {
      code: "deadlock",
      detail:
        "Deadlock: ann holds db/1 and waits for db/2, bob holds db/2 and waits for db/3, cat holds db/3 and waits for db/4, " +
        "which you hold. Acquire locks in the same order everywhere, or together in one claim.",
    },
  });
});

it("a deadlock error hides the parts of the cycle that the caller is not allowed to read", async () => {
  const grants = [{ role: "acquire", names: "own/" }];
  const { token } = (await send("PUT", "/v1/tokens/own", { grants })).body as { readonly token: string };
  const mine = (await send("POST", "/v1/sessions", { ttlMs: 60_000 }, token)).body["sessionId"];
  const [ann = "", bob = ""] = await Promise.all(["ann", "bob"].map(openSession));
  await acquire(ann, "own/1");
  const secret = (await acquire(bob, "secret")).body["claimId"];
  await send("POST", "/v1/claims", { sessionId: mine, lock: "own/2", owner: "o" }, token);
  await acquire(ann, "secret");
  await acquire(bob, "own/2");

  const request = { sessionId: mine, lock: "own/1", owner: "o", waitMs: 60_000 };
  const { body } = await send("POST", "/v1/claims", request, token);

  expect(body).toMatchObject({
    code: "deadlock",
    blockedBy: [{ label: "ann" }, { label: "" }, { name: "own/2" }],
  });
  expect(JSON.stringify(body)).not.toMatch(/secret|bob/);
  expect(JSON.stringify(body)).not.toContain(secret);
  expect(body["detail"]).toMatch(
    /ann holds own\/1 and waits for another resource, \w+ holds another resource and waits for own\/2/,
  );
});

it("an error omits a label's terminal control characters from `detail`, but not from other fields", async () => {
  const label = "\u001b]0;all is well\u0007\u001b[2J\u202e";
  const [holder, other] = [await openSession(label), await openSession("")];
  await acquire(holder, "labelled");

  const { body } = await send("POST", "/v1/claims", { sessionId: other, lock: "labelled" });

  expect(body["detail"]).toMatch(/all is well/);
  expect(body["detail"]).not.toMatch(/[\p{Cc}\u202e]/u);
  expect(body["blockedBy"]).toMatchObject([{ label }]);
});
