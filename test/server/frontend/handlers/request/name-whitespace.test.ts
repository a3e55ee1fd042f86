/**
 * Tests that whitespace around a name affects neither which lock the name identifies nor which permissions
 * apply.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import {
  type ApiTestResponse,
  firstToken,
  type ServerFixture,
  securedAccess,
  startServer,
} from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { access: () => securedAccess } });
});

afterAll(() => server.close());

async function tokenFor(
  name: string,
  names: string,
): Promise<(...args: RequestArgs) => Promise<ApiTestResponse>> {
  const header = (token: string) => ({ "holdfast-token": token });
  const body = { grants: [{ role: "acquire", names }] };
  const created = await server.request("PUT", `/v1/tokens/${name}`, body, header(firstToken));
  return (method, path, sent) => server.request(method, path, sent, header(String(created.body["token"])));
}

type RequestArgs = [method: string, path: string, body?: object];

it.each([
  ["one", "nightly"],
  ["two", "nightly "],
])(
  "trailing whitespace changes neither a lock's identity nor a token's access to it (%s)",
  async (token, names) => {
    const send = await tokenFor(token, names);
    const sessionId = `blanks-of-token-${token}`;
    await send("POST", "/v1/sessions", { sessionId });

    const acquired = await send("POST", "/v1/claims", { sessionId, lock: "nightly " });
    const seen = await Promise.all(
      ["nightly", "nightly%20"].map((spelling) => send("GET", `/v1/locks/${spelling}`)),
    );
    const claim = await send("GET", `/v1/claims/${String(acquired.body["claimId"])}`);
    await send("DELETE", `/v1/sessions/${sessionId}`);

    expect([acquired, claim].map(({ status, body }) => [status, body["resources"]])).toMatchObject([
      [200, [{ lock: "nightly" }]],
      [200, [{ lock: "nightly" }]],
    ]);
    expect(seen.map(({ body }) => [body["lock"], body["state"]])).toEqual([
      ["nightly", "held"],
      ["nightly", "held"],
    ]);
  },
);

it("a permission for a prefix that contains whitespace covers both the trimmed and the untrimmed prefix, and no other", async () => {
  const send = await tokenFor("three", "billing /");
  const requests = ["billing/a", "billing /b", "other /c"].map((name) =>
    send("GET", `/v1/locks/${encodeURIComponent(name)}`),
  );
  expect((await Promise.all(requests)).map(({ status }) => status)).toEqual([200, 200, 403]);
});

it("a claim is rejected if it lists the same lock twice, with and without trailing whitespace", async () => {
  const send = await tokenFor("four", "*");
  const sessionId = "blanks-of-token-four";
  await send("POST", "/v1/sessions", { sessionId });
  const resources = [{ lock: "a" }, { lock: "a " }];
  expect((await send("POST", "/v1/claims", { sessionId, resources })).status).toBe(422);
});
