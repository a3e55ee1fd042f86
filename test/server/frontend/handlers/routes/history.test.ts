/** Tests `GET /v1/history`, the exit code of a release, and the token in the views of live claims. */
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import type { HistoryView } from "../../../../../src/api/types.ts";
import type { HistoryReader } from "../../../../../src/server/history/contract.ts";
import { run } from "../../../../cli/process.ts";
import { MemoryFolder } from "../../../../support/memory-journal.ts";
import { until } from "../../../../support/wait.ts";
import { Feeder, locks } from "../../../history/feeder.ts";
import { firstToken, type ServerFixture, securedAccess, serve, startServer } from "../../harness.ts";

let server: ServerFixture;
let teamA: string;
const journal = new MemoryFolder().open(10_000_000);

const send = (token: string, method: string, path: string, body?: object) =>
  server.request(method, path, body, { "holdfast-token": token });
const read = async (token: string, query: string) =>
  (await send(token, "GET", `/v1/history?${query}`)).body as unknown as HistoryView;

beforeAll(async () => {
  server = await startServer({ http: { access: () => securedAccess, history: () => journal } });
  const grants = [{ role: "acquire", names: "a/" }];
  teamA = (await send(firstToken, "PUT", "/v1/tokens/team-a", { grants })).body["token"] as string;
  const feeder = new Feeder(journal);
  feeder.cycle("a/deploy", { heldMs: 60_000, exitCode: 1 });
  feeder.cycle(locks("a/both", "secret/both"), { heldMs: 60_000 });
  for (let i = 0; i < 1_000; i++) feeder.cycle(`secret/${i}`);
});

afterAll(() => server.close());

describe("GET /v1/history", () => {
  it("lists a finished claim", async () => {
    expect(await read(teamA, "name=a/deploy")).toEqual({
      node: "n1",
      revision: expect.any(Number),
      at: expect.any(String),
      completeUntil: expect.any(String),
      items: [
        {
          resources: [{ lock: "a/deploy", mode: "exclusive" }],
          label: "deployer",
          token: "ci",
          requestedAt: "2027-01-31T00:00:00.000Z",
          waitedMs: 0,
          fence: 101,
          heldSince: "2027-01-31T00:00:00.000Z",
          heldMs: 60_000,
          endedAt: "2027-01-31T00:01:00.000Z",
          reason: "released",
          exitCode: 1,
          claimId: "claim-1",
          sessionRef: expect.any(String),
          revision: 6,
        },
      ],
      omitted: 0,
      gaps: [],
    });
  });

  it("reports the staleness of a node that hears from the leader but applies nothing", async () => {
    const status = { ...server.node.status(), quietMs: 20, stalenessMs: 60_000 };
    const spy = vi.spyOn(server.node, "status").mockReturnValue(status);

    const { headers } = await send(teamA, "GET", "/v1/history").finally(() => spy.mockRestore());

    expect(headers["holdfast-staleness-ms"]).toBe("60000");
  });

  it("reveals neither the claims nor the omissions of names that the token may not read", async () => {
    const [all, guessed, byFence] = await Promise.all(
      ["", "prefix=secret", "fence=103"].map((query) => read(teamA, query)),
    );

    expect(all?.items.map(({ resources }) => resources)).toMatchObject([
      [{ lock: "a/both" }],
      [{ lock: "a/deploy" }],
    ]);
    expect([guessed?.items, byFence?.items]).toEqual([[], []]);
    for (const page of [all, guessed]) expect([page?.omitted, page?.mayOmitMore]).toEqual([0, undefined]);
    expect(await read(firstToken, "prefix=secret")).toMatchObject({ omitted: 200, mayOmitMore: true });
    expect((await send(teamA, "GET", "/v1/history?name=secret/both")).status).toBe(403);
  });

  it("filters by time, in any time zone, and continues from a cursor", async () => {
    const first = await read(teamA, "limit=1");
    const found = await Promise.all(
      [
        `cursor=${first.cursor}`,
        "at=2027-01-31T01:00:30%2B01:00",
        "since=2027-01-31T00:01:30Z",
        "token=other",
      ].map(async (query) => (await read(teamA, query)).items.map(({ claimId }) => claimId)),
    );

    expect(found).toEqual([["claim-1"], ["claim-1"], ["claim-2"], []]);
  });

  it.each([
    "name=a/x&prefix=a/",
    "since=yesterday",
    "since=2026-02-30T00:00Z",
    "until=2027-04-31T00:00Z",
    "name=a/x&group=true",
    "since=2027-13-01T00:00Z",
    "since=2027-01-02T00:00Z&until=2027-01-01T00:00Z",
    "at=2027-01-02T00:00Z&until=2027-01-03T00:00Z",
    "limit=0",
    "limit=1001",
    "cursor=x",
  ])("rejects %s", async (query) => {
    expect((await send(teamA, "GET", `/v1/history?${query}`)).status).toBe(422);
  });

  it("responds with 404 on a node that keeps no history", async () => {
    const plain = await serve(server.node);

    const { status, body } = await plain.request("GET", "/v1/history").finally(() => plain.server.close());

    expect([status, body["detail"]]).toEqual([404, expect.stringContaining("node.historyBytes")]);
  });

  it("runs one search at a time, rejects those beyond its capacity, and serves other routes meanwhile", async () => {
    const steps: (() => void)[] = [];
    let isStuck = true;
    const stuck: HistoryReader = {
      summarize: (query) => journal.summarize(query),
      search: () => ({
        cancel: () => undefined,
        step(done) {
          const finish = (): void =>
            done({ revision: 0, records: [], omitted: 0, mayOmitMore: false, gaps: [], next: undefined });
          if (isStuck) steps.push(finish);
          else finish();
        },
      }),
    };
    const busy = await serve(server.node, { http: { history: () => stuck } });
    const statuses: number[] = [];

    const requests = Array.from({ length: 40 }, async () =>
      statuses.push((await busy.request("GET", "/v1/history")).status),
    );
    await until(() => statuses.length === 11);
    const other = await busy.request("GET", "/v1/locks/a");
    isStuck = false;
    steps[0]?.();
    await Promise.all(requests).finally(() => busy.server.close());

    expect([steps.length, other.status]).toEqual([1, 200]);
    expect(statuses).toEqual([...Array(11).fill(503), ...Array(29).fill(200)]);
  });
});

describe("GET /v1/history/stats", () => {
  const stats = async (token: string, query = "") =>
    (await send(token, "GET", `/v1/history/stats?${query}`)).body;

  it("groups per-item names, and says how many rows are beyond the limit", async () => {
    expect(await stats(firstToken, "limit=1")).toMatchObject({
      items: [{ name: "secret/*", kind: "group", holds: 1_000 }],
      more: 3,
      omitted: 0,
    });
  });

  it("counts only names that the token may read, even within a group", async () => {
    const grants = [{ role: "read", names: "secret/7" }];
    const one = (await send(firstToken, "PUT", "/v1/tokens/one", { grants })).body["token"] as string;

    expect(await stats(teamA)).toMatchObject({
      items: [{ name: "a/both" }, { name: "a/deploy", failures: 1 }],
      more: 0,
    });
    expect(await stats(one)).toMatchObject({ items: [{ name: "secret/7", holds: 1 }], more: 0 });
    expect((await send(teamA, "GET", "/v1/history/stats?name=secret/7")).status).toBe(403);
  });
});

describe("the live claims", () => {
  it("are listed on request, on the first page, if readable, and even if the client's clock is ahead", async () => {
    const history = new MemoryFolder().open(10_000_000);
    const other = await serve(server.node, { http: { access: () => securedAccess, history: () => history } });
    const { sessionId } = (await send(firstToken, "POST", "/v1/sessions", {})).body;
    for (const lock of ["a/live", "secret/live"])
      await send(firstToken, "POST", "/v1/claims", { sessionId, lock });
    const get = async (query: string) =>
      (await other.request("GET", `/v1/history?${query}`, undefined, { "holdfast-token": teamA })).body[
        "live"
      ];

    const found = await Promise.all(
      [`live=true&at=${new Date(Date.now() + 60_000).toISOString()}`, "", "live=true&cursor=1.0"].map(get),
    ).finally(() => other.server.close());

    expect(found).toMatchObject([[{ state: "held", resources: [{ lock: "a/live" }] }], undefined, undefined]);
  });
});

describe("a node with a gap", () => {
  it("fills it from a member that responds, with the caller's permissions", async () => {
    const empty = new MemoryFolder().open(10_000_000);
    empty.recordSnapshot({ clusterId: "test", revision: 20, now: 0, wallMs: 1 });
    const join = (name: string, history: HistoryReader | undefined) => {
      const otherMembers = {
        redirectedClients: 1,
        leader: () => undefined,
        historyPeers: () => ["unreachable", "disabled", "full"],
        send: (to: string, text: string): boolean => {
          setImmediate(() => nodes.get(to)?.server.handlePeerMessage(name, text));
          return nodes.has(to);
        },
      };
      return serve(server.node, {
        http: { access: () => securedAccess, history: () => history, otherMembers },
      });
    };
    const nodes = new Map<string, Awaited<ReturnType<typeof serve>>>();
    for (const [name, history] of Object.entries({ empty, disabled: undefined, full: journal }))
      nodes.set(name, await join(name, history));
    const get = async (path: string) =>
      (await nodes.get("empty")?.request("GET", path, undefined, { "holdfast-token": teamA }))?.body;

    const bodies = await Promise.all(["/v1/history", "/v1/history/stats", "/v1/history?local=true"].map(get));
    await Promise.all([...nodes.values()].map((one) => one.server.close()));

    expect(bodies).toMatchObject([
      { items: [{ claimId: "claim-2" }, { claimId: "claim-1" }], gaps: [] },
      { items: [{ name: "a/both" }, { name: "a/deploy" }], gaps: [] },
      { items: [], gaps: [{ reason: "snapshot" }] },
    ]);
    expect(JSON.stringify(bodies)).not.toContain("secret");
  });
});

describe("a client that labels itself as another team", () => {
  it("appears with its own token as a session, holder, waiter and blocker, and in the changes", async () => {
    const session = (await send(teamA, "POST", "/v1/sessions", { label: "team-b" })).body;
    const claim = {
      sessionId: session["sessionId"],
      lock: "a/x",
      waitMs: 60_000,
      pollMs: 0,
      onDisconnect: "keep",
    };
    await send(teamA, "POST", "/v1/claims", claim);

    const waiting = (await send(teamA, "POST", "/v1/claims", claim)).body;

    const client = { label: "team-b", token: "team-a" };
    expect(session).toMatchObject(client);
    expect(waiting).toMatchObject({ blockedBy: [client] });
    expect((await send(teamA, "GET", "/v1/locks/a/x")).body).toMatchObject({
      holders: [client],
      queue: [client],
    });
    expect((await send(teamA, "GET", "/v1/changes?name=a/x&last=5")).body).toMatchObject({
      changes: [client, client],
    });
  });
});

describe("holdfast history", () => {
  async function itemsOf(...args: readonly string[]): Promise<unknown> {
    const environment = { HOLDFAST_ENDPOINTS: server.url, HOLDFAST_TOKEN: firstToken };
    return JSON.parse(
      (await run(["history", ...args, "-o", "json"], { environment, inProcess: true })).stdout,
    ).items;
  }

  it("accepts the names that the statistics print for a group and a directory", async () => {
    expect(await itemsOf("secret/*", "--ranked")).toMatchObject([{ name: "secret/*", holds: 1_000 }]);
    expect(await itemsOf("secret/*", "--limit", "3")).toHaveLength(3);
    expect(await itemsOf("a/*")).toEqual([]);
    expect(await itemsOf("a/**")).toHaveLength(2);
  });
});
