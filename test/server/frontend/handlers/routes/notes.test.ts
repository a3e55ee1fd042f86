/**
 * Tests `POST /v1/claims/{id}:note` and where notes are shown (Guarantees §4). The lock machine's handling of
 * notes is tested in `test/core/locks/notes.test.ts`.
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
let session: string;

beforeAll(async () => {
  server = await startServer();
  session = await server.openSession();
});

afterAll(() => server.close());

const acquire = (claimId: string, lock: string): Promise<ApiTestResponse> =>
  server.request("POST", "/v1/claims", { sessionId: session, claimId, lock });
const write = (claimId: string, note: string, more: object = {}): Promise<ApiTestResponse> =>
  server.request("POST", `/v1/claims/${claimId}:note`, { sessionId: session, note, ...more });

it("a note is visible to the next holder, in lock reads and in the change feed", async () => {
  const first = await acquire("one", "import");
  const written = await write("one", "row 5000 ✓");
  await server.request("DELETE", "/v1/claims/one", { sessionId: session });
  const late = await write("one", "row 1");
  const free = await server.request("GET", "/v1/locks/import");
  const next = await acquire("two", "import");
  const { changes, notes } = (await server.request("GET", "/v1/changes?name=import&last=9")).body;

  const { fence } = first.body;
  expect(first.body["resources"]).toEqual([
    { lock: "import", mode: "exclusive", sequencer: expect.any(String) },
  ]);
  expect(written.status).toBe(200);
  for (const { body } of [written, next]) expect(body["resources"]).toMatchObject([{ note: "row 5000 ✓" }]);
  expect([late.status, late.body["code"], late.body["reason"]]).toEqual([409, "claim-lost", "released"]);
  const noteAt = expect.any(String);
  expect(free.body).toMatchObject({ state: "free", note: "row 5000 ✓", noteFence: fence, noteAt });
  expect(changes).toMatchObject([{ state: "held" }, { state: "ended" }, { state: "held" }]);
  expect(notes).toMatchObject([
    { state: "noted", resources: [{ lock: "import" }], note: "row 5000 ✓", fence, claimId: "one" },
  ]);
});

it("an unused lock with a note is listed as free", async () => {
  await acquire("listed", "listed/a");
  await write("listed", "done");
  const list = (state: string) => server.request("GET", `/v1/locks?prefix=listed&state=${state}`);
  const before = (await list("free")).body["items"];
  await server.request("DELETE", "/v1/claims/listed", { sessionId: session });

  expect(before).toEqual([]);
  expect((await list("free")).body["items"]).toMatchObject([
    { lock: "listed/a", state: "free", note: "done" },
  ]);
  expect((await list("held")).body["items"]).toEqual([]);
});

it("a note's size is limited in bytes, and a response omits notes once its size budget is spent", async () => {
  await acquire("long", "long");
  const longest = "é".repeat(2_048);
  expect((await write("long", longest)).status).toBe(200);
  expect(await write("long", `${longest}x`)).toMatchObject({
    status: 422,
    body: { errors: [{ path: "/note" }] },
  });

  const locks = Array.from({ length: 64 }, (_, i) => `many/${i}`);
  const resources = locks.map((lock) => ({ lock }));
  await server.request("POST", "/v1/claims", { sessionId: session, claimId: "many", resources });
  for (const lock of locks) expect((await write("many", "\u0001".repeat(4_096), { lock })).status).toBe(200);
  const { body } = await server.request("GET", "/v1/claims/many");
  const shown = body["resources"] as readonly { readonly note?: string; readonly noteOmitted?: boolean }[];
  expect(JSON.stringify(body).length).toBeLessThan(900_000);
  expect(shown.filter(({ note }) => note !== undefined).length).toBeGreaterThan(20);
  expect(shown.at(-1)).toMatchObject({ noteOmitted: true });
});

it("writing a note requires acquire permission, even for the holder", async () => {
  const secured = await startServer({ http: { access: () => securedAccess } });
  const send = (token: string, method: string, path: string, body: object): Promise<ApiTestResponse> =>
    secured.request(method, path, body, { "holdfast-token": token });
  const grant = (role: string) =>
    send(firstToken, "PUT", "/v1/tokens/job", { grants: [{ role, names: "jobs/" }] });
  const secret = String((await grant("acquire")).body["token"]);
  const { sessionId } = (await send(secret, "POST", "/v1/sessions", {})).body;
  await send(secret, "POST", "/v1/claims", { sessionId, claimId: "job", lock: "jobs/a" });
  const note = () => send(secret, "POST", "/v1/claims/job:note", { sessionId, note: "x" });

  expect((await note()).status).toBe(200);
  await grant("read");
  expect(await note()).toMatchObject({ status: 403, body: { code: "forbidden" } });
  await secured.close();
});

it("notes have a per-token quota, and an operator can list or remove them by filter", async () => {
  const secured = await startServer({ http: { access: () => securedAccess, noteBytesMax: 20_000 } });
  const send = (token: string, method: string, path: string, body?: object): Promise<ApiTestResponse> =>
    secured.request(method, path, body, { "holdfast-token": token });
  const writer = async (name: string) => {
    const grants = [{ role: "acquire", names: `${name}/` }];
    const secret = String((await send(firstToken, "PUT", `/v1/tokens/${name}`, { grants })).body["token"]);
    const { sessionId } = (await send(secret, "POST", "/v1/sessions", {})).body;
    const note = async (claimId: string) => {
      await send(secret, "POST", "/v1/claims", { sessionId, claimId, lock: `${name}/${claimId}` });
      return send(secret, "POST", `/v1/claims/${claimId}:note`, { sessionId, note: "x".repeat(4_000) });
    };
    return { secret, note };
  };
  const [greedy, other] = [await writer("greedy"), await writer("other")];
  const listed = async (query: string) =>
    ((await send(firstToken, "GET", `/v1/notes?${query}`)).body["items"] as { lock: string }[]).map(
      ({ lock }) => lock,
    );
  const remove = (body: object, token = firstToken) => send(token, "POST", "/v1/notes:remove", body);

  const written = [
    await greedy.note("a"),
    await greedy.note("b"),
    await greedy.note("c"),
    await other.note("a"),
  ];

  expect(written.map(({ status }) => status)).toEqual([200, 200, 429, 200]);
  expect(written[2]?.body).toMatchObject({ limit: "noteBytes", max: 10_000 });
  expect(await listed("token=greedy")).toEqual(["greedy/a", "greedy/b"]);
  expect(await listed("prefix=other/")).toEqual(["other/a"]);
  expect(await listed(`olderThanMs=${Date.now()}`)).toEqual([]);
  expect([(await remove({})).status, (await remove({ prefix: "" }, other.secret)).status]).toEqual([
    422, 403,
  ]);
  await send(firstToken, "DELETE", "/v1/tokens/greedy");
  expect((await remove({ token: "greedy" })).body).toEqual({ removed: 2, more: false });
  expect(await listed("")).toEqual(["other/a"]);
  await secured.close();
});

it("a token scoped to one lock may also acquire its `#once` guard lock, but not other names with the same prefix", async () => {
  const secured = await startServer({ http: { access: () => securedAccess } });
  const send = (token: string, path: string, body: object, method = "POST"): Promise<ApiTestResponse> =>
    secured.request(method, path, body, { "holdfast-token": token });
  const grants = [{ role: "acquire", names: "deploy" }];
  const secret = String((await send(firstToken, "/v1/tokens/ci", { grants }, "PUT")).body["token"]);
  const { sessionId } = (await send(secret, "/v1/sessions", {})).body;

  const statuses = [];
  for (const lock of ["deploy#once", "deploy#once2", "deploy#other", "deployment#once"])
    statuses.push((await send(secret, "/v1/claims", { sessionId, lock })).status);

  expect(statuses).toEqual([200, 200, 403, 403]);
  await secured.close();
});
