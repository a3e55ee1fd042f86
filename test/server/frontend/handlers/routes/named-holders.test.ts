/** Tests named holders' sessions over HTTP (Guarantees §9). */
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
  server = await startServer();
});

afterAll(() => server.close());

const nameId = (digit: string): string => `as.${digit.repeat(40)}`;

it("a named holder's session reports lost locks and, once killed, must be closed before it can be reopened", async () => {
  const sessionId = nameId("1");
  const { body } = await server.request("POST", "/v1/sessions", { sessionId, label: "release 42" });
  await server.request("POST", "/v1/claims", { sessionId, lock: "prod", maxHoldMs: 1 });
  const renewed = await server.request("POST", "/v1/sessions", { sessionId });
  await server.request("POST", "/v1/claims", { sessionId, lock: "other" });
  await server.request("POST", `/v1/sessions/${String(body["sessionRef"])}:kill`, { reason: "stuck" });

  const rejected = await server.request("POST", "/v1/sessions", { sessionId });
  const closed = await server.request("DELETE", `/v1/sessions/${sessionId}`, {});
  const again = await server.request("POST", "/v1/sessions", { sessionId });

  expect(renewed.body["ended"]).toMatchObject([{ reason: "max-hold", names: ["prod"] }]);
  expect([rejected, closed].map(({ status, body: problem }) => [status, problem["ended"]])).toMatchObject([
    [410, { reason: "killed", lostHolds: true }],
    [410, { reason: "killed", lostHolds: true }],
  ]);
  expect(rejected.body["detail"]).toMatch(
    /Other clients may have acquired.*Close the session to acknowledge the loss/,
  );
  expect(again.status).toBe(201);
});

it("the same holder name under different tokens gets separate sessions", async () => {
  const secured = await startServer({ http: { access: () => securedAccess } });
  const send = (token: string, method: string, path: string, body?: object): Promise<ApiTestResponse> =>
    secured.request(method, path, body, { "holdfast-token": token });
  const grants = [{ role: "acquire", names: "*" }];
  const tokens = await Promise.all(
    ["ci", "web"].map(async (name) =>
      String((await send(first, "PUT", `/v1/tokens/${name}`, { grants })).body["token"]),
    ),
  );
  const sessionId = nameId("2");

  const opened = await Promise.all(tokens.map((token) => send(token, "POST", "/v1/sessions", { sessionId })));
  const [one = "", two = ""] = tokens;
  await send(one, "POST", "/v1/claims", { sessionId, lock: "prod" });
  const other = await send(two, "POST", "/v1/claims", { sessionId, lock: "prod" });
  const { createdAt } = (await send(one, "GET", `/v1/sessions/${sessionId}`)).body;
  const closedAt = (when: unknown) => send(one, "DELETE", `/v1/sessions/${sessionId}`, { createdAt: when });
  const ends = [
    await closedAt("yesterday"),
    await closedAt("2020-01-01T00:00:00.000Z"),
    await closedAt(createdAt),
  ];
  const again = await send(one, "POST", "/v1/sessions", { sessionId, ttlMs: 30_000 });
  await secured.close();

  expect(new Set(opened.map(({ body }) => body["sessionRef"])).size).toBe(2);
  expect([other, again, ...ends].map(({ status }) => status)).toEqual([423, 201, 422, 404, 200]);
});
