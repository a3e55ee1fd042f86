/** Tests reading /v1/cluster/settings and updating them atomically. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { defaultSettings, settingBounds, settingNames } from "../../../../../src/core/locks/settings.ts";
import { type ApiTestResponse, type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

const put = (body: unknown): Promise<ApiTestResponse> => server.request("PUT", "/v1/cluster/settings", body);
const get = (): Promise<ApiTestResponse> => server.request("GET", "/v1/cluster/settings");

describe("cluster settings", () => {
  it("are returned in full with the revision, and match those in /v1/cluster", async () => {
    const { status, body, headers } = await get();
    const cluster = await server.request("GET", "/v1/cluster");

    expect(status).toBe(200);
    expect(body).toEqual({
      settings: { ...defaultSettings, electionTimeoutMaxMs: 100 },
      revision: Number(headers["holdfast-revision"]),
    });
    expect(cluster.body["settings"]).toEqual(body["settings"]);
  });

  it("can be updated partially and idempotently", async () => {
    const before = await get();

    const changed = await put({ lockDelayMs: 2_000, waitMsMax: 70_000 });
    const again = await put({ lockDelayMs: 2_000, waitMsMax: 70_000 });

    const expected = { ...(before.body["settings"] as object), lockDelayMs: 2_000, waitMsMax: 70_000 };
    expect([changed.status, changed.body["settings"]]).toEqual([200, expected]);
    expect([again.status, again.body["settings"]]).toEqual([200, expected]);
    expect((await get()).body["settings"]).toEqual(expected);
  });

  it("take effect immediately, without affecting existing grants", async () => {
    const sessionId = await server.openSession();
    const acquire = { sessionId, claimId: "long", lock: "long", waitMs: 60_000 };
    await server.request("POST", "/v1/claims", acquire);

    await put({ waitMsMax: 1_000 });
    const rejected = await server.request("POST", "/v1/claims", { ...acquire, claimId: "later" });

    expect([rejected.status, rejected.body["code"]]).toEqual([422, "invalid"]);
    expect((await server.request("GET", "/v1/locks/long")).body["state"]).toBe("held");
    await put({ waitMsMax: defaultSettings.waitMsMax });
  });

  it.each([
    [{}, undefined],
    [[], undefined],
    [{ lockDelay: 1 }, "/lockDelay"],
    [{ toString: 1 }, "/toString"],
    [{ lockDelayMs: -1 }, "/lockDelayMs"],
    [{ lockDelayMs: 1.5 }, "/lockDelayMs"],
    [{ lockDelayMs: "1" }, "/lockDelayMs"],
    [{ lockDelayMs: null }, "/lockDelayMs"],
    [{ lockDelayMs: 60_001 }, "/lockDelayMs"],
    [{ sweepBudget: 0 }, "/sweepBudget"],
    // Each value is valid alone, but the combination is not.
    [{ lockDelayMs: 30_000, lockDelayMsMax: 10_000 }, "/lockDelayMs"],
    [{ claims: 1 }, "/claimsPerSession"],
  ])("reject %j without applying any part of the update", async (body, path) => {
    const before = await get();

    const response = await put({
      ...(Array.isArray(body) || Object.keys(body).length === 0 ? {} : { tombstones: 77 }),
      ...body,
    });

    expect([response.status, response.body["code"]]).toEqual([422, "invalid"]);
    const [error] = response.body["errors"] as { path: string }[];
    if (path !== undefined) expect(error?.path).toBe(path);
    expect((await get()).body["settings"]).toEqual(before.body["settings"]);
  });

  it("accept each setting's minimum and maximum, unless another setting conflicts", async () => {
    const running = await startServer();
    for (const name of settingNames) {
      const { body } = await running.request("GET", "/v1/cluster/settings");
      const old = (body["settings"] as Record<string, number>)[name];
      for (const value of [settingBounds[name].min, settingBounds[name].max, old]) {
        const { status } = await running.request("PUT", "/v1/cluster/settings", { [name]: value });
        expect([name, value, [200, 422].includes(status)]).toEqual([name, value, true]);
      }
    }
    expect((await running.request("GET", "/livez")).status).toBe(200);
    await running.close();
  });
});
