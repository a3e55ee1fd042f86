import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { endpointUrls, localEndpoints } from "../../../../src/api/endpoints.ts";
import { connect } from "../../../../src/cli/http-client.ts";
import { createHoldfastOn } from "../../../../src/clients/typescript/holdfast.ts";
import { failureOf as failureOfRequest } from "../../../../src/clients/typescript/protocol/claims.ts";
import { NoResponse } from "../../../../src/clients/typescript/routing/request-failures.ts";
import { createRequests } from "../../../../src/clients/typescript/routing/requests.ts";
import { createConnectedHost } from "../../../../src/clients/typescript/transport/connection.ts";
import { type ClientHost } from "../../../../src/clients/typescript/transport/host.ts";
import type {
  ClientHttpRequest,
  ClientHttpResponse,
} from "../../../../src/clients/typescript/transport/http-types.ts";
import { fakeTimeHost } from "../fake-time-host.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it("a request that hits its deadline reports the previous attempt's error", async () => {
  const error = await failureOf((attempts) => (attempts <= 3 ? "ECONNRESET" : undefined));

  expect(error.message).toBe("the connection was reset");
  // The last attempt may still have reached a node.
  expect(error.isInDoubt).toBe(true);
});

it("a request to a node that never responds fails with a timeout message", async () => {
  const error = await failureOf(() => undefined);

  expect(error.message).toBe("http://127.0.0.1:1 did not respond in time");
});

it("an endpoint that does not speak HTTP is tried only once, and the outcome is not indeterminate", async () => {
  const tried: number[] = [];

  const error = await failureOf((attempts) => {
    tried.push(attempts);
    return "HPE_INVALID_CONSTANT";
  });

  expect(error).toMatchObject({ message: "http://127.0.0.1:1 does not speak HTTP", isInDoubt: false });
  expect(tried).toEqual([1]);
});

it("http:// endpoints of a TLS-only cluster fail fast with a hint to use https://", async () => {
  const detail = "This port requires TLS. Use https:// instead of http://.";
  let tried = 0;
  const exchange = async (): Promise<ClientHttpResponse> => {
    tried++;
    const headers = { "holdfast-node": "n1" };
    return { status: 426, headers, text: JSON.stringify({ code: "tls-required", detail }) };
  };
  const endpoints = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
  const requests = createRequests({ endpoints, timeoutMs: 10_000, host: { ...fakeTimeHost, exchange } });

  const failed = expect(requests.request({ method: "GET", path: "/v1/locks" })).rejects.toThrow(detail);
  await vi.advanceTimersByTimeAsync(100);
  await failed;

  expect(tried).toBe(2);
});

const three = ["http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"];
const listLocks = { method: "GET", path: "/v1/locks" } as const;
const refuseConnection = (): Promise<never> =>
  Promise.reject(Object.assign(new Error("refused"), { code: "ECONNREFUSED", isSent: false }));
const ok: ClientHttpResponse = { status: 200, headers: { "holdfast-node": "n1" }, text: "{}" };

describe("a new client whose first two nodes are cut off from the leader", () => {
  async function triesWithin(timeoutMs: number): Promise<number[]> {
    const text = JSON.stringify({ code: "no-leader", detail: "No leader.", retryAfterMs: 500 });
    const [startMs, tries] = [Date.now(), [] as number[]];
    const exchange: ClientHost["exchange"] = async (url) => {
      if (!url.endsWith(listLocks.path) || tries.push(Date.now() - startMs) > 2) return ok;
      await new Promise((resolve) => setTimeout(resolve, 600));
      return { ...ok, status: 503, text };
    };
    const requests = createRequests({ endpoints: three, timeoutMs, host: { ...fakeTimeHost, exchange } });

    const response = requests.request(listLocks).catch((error: unknown) => error);
    await vi.advanceTimersByTimeAsync(timeoutMs);

    expect(await response).toMatchObject({ status: 200 });
    return tries;
  }

  it("reaches the third within a timeout of 2 s", async () => {
    expect(await triesWithin(2_000)).toHaveLength(3);
  });

  it("obeys retryAfterMs if it has the time, so that a fleet spreads its handshakes", async () => {
    expect(await triesWithin(10_000)).toEqual([0, 1_100, 2_200]);
  });
});

describe("when every endpoint refuses connections", () => {
  it("a request to configured endpoints succeeds at a sidecar that starts 8 s late", async () => {
    let isUp = false;
    const host = { ...fakeTimeHost, exchange: () => (isUp ? Promise.resolve(ok) : refuseConnection()) };
    const requests = createRequests({ endpoints: localEndpoints.slice(0, 1), timeoutMs: 10_000, host });

    const response = requests.request(listLocks);
    await vi.advanceTimersByTimeAsync(8_000);
    isUp = true;
    await vi.advanceTimersByTimeAsync(2_000);

    expect(await response).toMatchObject({ status: 200 });
  });

  it("each request to the default endpoints fails early and lists them", async () => {
    const host = { ...fakeTimeHost, exchange: refuseConnection };
    const requests = createRequests({ endpoints: localEndpoints, timeoutMs: 600_000, host });

    const failed = Promise.all(
      [1, 2].map(() => requests.request(listLocks).catch((error: unknown) => error)),
    );
    await vi.advanceTimersByTimeAsync(10_000);

    for (const error of await failed)
      expect(error).toMatchObject({ tried: endpointUrls(localEndpoints, false), isInDoubt: false });
  });

  it("a request with refusedRounds: 1 fails after one attempt per endpoint", async () => {
    const tried: string[] = [];
    const exchange = (url: string): Promise<never> => {
      tried.push(new URL(url).origin);
      return refuseConnection();
    };
    const host = { ...fakeTimeHost, exchange };
    const requests = createRequests({ endpoints: three, timeoutMs: 60_000, refusedRounds: 1, host });

    const failed = expect(requests.request(listLocks)).rejects.toThrow(NoResponse);
    await vi.advanceTimersByTimeAsync(10_000);
    await failed;

    expect(tried.sort()).toEqual(three);
  });

  it("a client whose cluster has responded before keeps retrying until its timeout", async () => {
    let isDown = false;
    const exchange = async (): Promise<ClientHttpResponse> => (isDown ? refuseConnection() : ok);
    const requests = createRequests({
      endpoints: three,
      timeoutMs: 30_000,
      host: { ...fakeTimeHost, exchange },
    });
    await requests.request(listLocks);

    isDown = true;
    const response = requests.request(listLocks);
    await vi.advanceTimersByTimeAsync(25_000);
    isDown = false;
    await vi.advanceTimersByTimeAsync(2_000);

    expect((await response).status).toBe(200);
  });

  it("refusedRounds applies even if the cluster has responded before", async () => {
    const host = {
      ...fakeTimeHost,
      exchange: vi.fn<ClientHost["exchange"]>(refuseConnection).mockResolvedValueOnce(ok),
    };
    const requests = createRequests({ endpoints: three, timeoutMs: 60_000, refusedRounds: 1, host });
    await requests.request(listLocks);

    let failure: unknown;
    requests.request(listLocks).catch((error: unknown) => (failure = error));
    await vi.advanceTimersByTimeAsync(1_000);

    expect(failure).toBeInstanceOf(NoResponse);
  });

  it("a request with an explicit timeout keeps retrying until that timeout", async () => {
    const startedMs = performance.now();
    const exchange = async (): Promise<ClientHttpResponse> =>
      performance.now() - startedMs < 50_000 ? refuseConnection() : ok;
    const host = { ...fakeTimeHost, exchange };
    const requests = createRequests({ endpoints: three, timeoutMs: 60_000, usesFullTimeout: true, host });

    const response = requests.request(listLocks);
    await vi.advanceTimersByTimeAsync(55_000);

    expect((await response).status).toBe(200);
  });
});

it.each([
  ["the first endpoint refuses the connection", 4_000, refuseConnection],
  ["attempts time out during the stall", 60_000, () => Promise.reject(new Error("aborted"))],
])(
  "a client whose own process stalled still tries the remaining endpoints when %s",
  async (_what, forMs, first) => {
    let busyMs = 0;
    const readClocks = () => {
      const { monotonicMs, wallMs } = fakeTimeHost.readClocks();
      return { monotonicMs: monotonicMs + busyMs, wallMs };
    };
    const tried: string[] = [];
    const exchange = (url: string): Promise<ClientHttpResponse> => {
      tried.push(new URL(url).origin);
      busyMs = forMs;
      return tried.length < three.length ? first() : Promise.resolve(ok);
    };
    const host = { ...fakeTimeHost, readClocks, exchange };

    const response = createRequests({ endpoints: three, timeoutMs: 10_000, host }).request(listLocks);
    await vi.advanceTimersByTimeAsync(100);

    expect((await response).status).toBe(200);
    expect(tried).toEqual(three);
  },
);

it("a request tries other nodes when a follower redirects it to a dead leader", async () => {
  const tried: string[] = [];
  const exchange = (url: string): Promise<ClientHttpResponse> => {
    const { origin } = new URL(url);
    tried.push(origin);
    if (origin === three[2]) return refuseConnection();
    const redirect = { status: 307, headers: { "holdfast-node": "n1", location: three[2] }, text: "" };
    return Promise.resolve(origin === three[0] ? redirect : ok);
  };

  const response = createRequests({
    endpoints: three,
    timeoutMs: 10_000,
    host: { ...fakeTimeHost, exchange },
  }).request(listLocks);
  await vi.advanceTimersByTimeAsync(1_000);

  expect((await response).status).toBe(200);
  expect([...new Set(tried)]).toEqual([three[0], three[2], three[1]]);
});

it("a request abandons a hung leader after an election, but keeps waiting for a slow one", async () => {
  let term = 3;
  let hangingMs = 0;
  const tried: string[] = [];
  const exchange = async (url: string, { ending }: ClientHttpRequest): Promise<ClientHttpResponse> => {
    const { origin, pathname } = new URL(url);
    const headers = { "holdfast-node": origin };
    if (pathname === "/v1/cluster")
      return { ...ok, headers, text: JSON.stringify({ term, leader: three[term - 3], members: [] }) };
    tried.push(origin);
    if (origin === three[0]) await hung(hangingMs, ending);
    return { ...ok, headers };
  };
  const requests = createRequests({
    endpoints: three,
    timeoutMs: 10_000,
    host: { ...fakeTimeHost, exchange },
  });
  await requests.learnMembers();
  await vi.advanceTimersByTimeAsync(6_000);

  hangingMs = 3_000;
  const slow = requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(3_000);
  expect((await slow).status).toBe(200);
  expect(tried).toEqual([three[0]]);

  hangingMs = 60_000;
  const hanging = [requests.request(listLocks), requests.request(listLocks)];
  await vi.advanceTimersByTimeAsync(500);
  term = 4;
  await vi.advanceTimersByTimeAsync(600);
  expect(tried).toEqual([three[0], three[0], three[0], three[1], three[1]]);
  expect((await Promise.all(hanging)).map(({ status }) => status)).toEqual([200, 200]);
});

/** Resolves after `ms`, or rejects when the request is aborted. */
function hung(ms: number, ending: ClientHttpRequest["ending"]): Promise<void> {
  return new Promise((resolve, reject) => {
    setTimeout(resolve, ms);
    if (ending !== undefined) ending.end = () => reject(new Error("aborted"));
  });
}

it("an unconfigured client tries the three local nodes that `npm start` runs", async () => {
  vi.stubEnv("HOLDFAST_ENDPOINTS", "");
  const tried = new Set<string>();
  const exchange = (url: string): Promise<ClientHttpResponse> => {
    tried.add(new URL(url).origin);
    return refuseConnection();
  };
  const holdfast = createHoldfastOn({ ...fakeTimeHost, exchange }, {});

  const failed = holdfast.lock("a").catch((error: Error) => error.message);
  await vi.advanceTimersByTimeAsync(10_000);

  const remedy =
    "Start a cluster with `holdfast dev`, or set HOLDFAST_ENDPOINTS to the addresses of its nodes";
  const local = [7400, 7401, 7402].map((port) => `http://127.0.0.1:${port}`);
  expect([...tried].sort()).toEqual(local);
  expect(await failed).toBe(
    `no node is responding (connection refused); tried: ${local.join(", ")}. ${remedy}`,
  );
  expect(connect({ timeout: 1_000 }).endpoints).toEqual(local);
  vi.unstubAllEnvs();
});

it("the error for a cluster without a leader states that a node did respond", () => {
  const failure = { kind: "responded", text: "No leader.", code: "no-leader", retryAfterMs: 1 } as const;
  const error = new NoResponse(failure, three.slice(0, 1), { isInDoubt: false, wasQueued: false });

  const { message } = failureOfRequest(error);

  expect(message).toBe("the cluster is currently unavailable: No leader. Tried: http://127.0.0.1:1");
});

/**
 * Returns the error of a request with a 1 s timeout. Each attempt fails immediately with the code from
 * `codeOf`. If the code is undefined, the attempt hangs.
 */
async function failureOf(codeOf: (attempts: number) => string | undefined): Promise<NoResponse> {
  let attempts = 0;
  const exchange = ({ ending }: ClientHttpRequest): Promise<ClientHttpResponse> => {
    const code = codeOf(++attempts);
    return new Promise((_, reject) => {
      const fail = (): void => reject(Object.assign(new Error("the connection was reset"), { code }));
      if (code === undefined && ending !== undefined) ending.end = fail;
      else fail();
    });
  };
  const host: ClientHost = { ...fakeTimeHost, exchange: (_, request) => exchange(request) };
  const requests = createRequests({ endpoints: ["http://127.0.0.1:1"], timeoutMs: 1000, host });
  const failed = requests.request({ method: "GET", path: "/v1/locks" }).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(1500);
  const error = await failed;
  if (!(error instanceof NoResponse))
    throw new Error(`expected the request to get no response, but got: ${String(error)}`);
  return error;
}

it("clients with the same endpoint list start at different nodes", () => {
  const endpoints = ["http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"];
  const host = createConnectedHost();

  const start = () => createRequests({ endpoints, timeoutMs: 1_000, learnEveryMs: 60_000, host }).origin;

  expect(new Set(Array.from({ length: 200 }, start)).size).toBe(3);
  expect(createRequests({ endpoints, timeoutMs: 1_000 }).origin).toBe(endpoints[0]);
});

it("an untrusted certificate is a fatal error until the client has connected once, and is retried after that", async () => {
  let tried = 0;
  let isTrusted = false;
  const exchange = async (): Promise<ClientHttpResponse> => {
    tried++;
    if (!isTrusted)
      throw Object.assign(new Error("self-signed"), { code: "SELF_SIGNED_CERT_IN_CHAIN", isSent: false });
    return { status: 200, headers: { "holdfast-node": "n1" }, text: "{}" };
  };
  const endpoints = ["https://127.0.0.1:1", "https://127.0.0.1:2"];
  const requests = createRequests({ endpoints, timeoutMs: 5_000, host: { ...fakeTimeHost, exchange } });
  const countAttempts = async (): Promise<number> => {
    tried = 0;
    const ended = requests.request(listLocks).catch(() => undefined);
    await vi.advanceTimersByTimeAsync(10_000);
    await ended;
    return tried;
  };

  expect(await countAttempts()).toBe(2);
  isTrusted = true;
  expect(await countAttempts()).toBe(1);
  isTrusted = false;
  expect(await countAttempts()).toBeGreaterThan(4);
});

describe("the endpoints of a client", () => {
  /**
   * Runs the check against endpoints that respond with the given cluster IDs. An endpoint whose ID is
   * undefined refuses the connection.
   */
  const check = (...ids: readonly (string | undefined)[]): Promise<void> => {
    const endpoints = ids.map((_, i) => `http://127.0.0.1:${i + 1}`);
    const exchange = async (url: string): Promise<ClientHttpResponse> => {
      const clusterId = ids[Number(new URL(url).port) - 1];
      if (clusterId === undefined) return refuseConnection();
      const headers = { "holdfast-node": "n1" };
      return { status: 200, headers, text: JSON.stringify({ clusterId, name: clusterId.slice(0, 4) }) };
    };
    return createRequests({
      endpoints,
      timeoutMs: 1_000,
      host: { ...fakeTimeHost, exchange },
    }).checkCluster();
  };

  it("must all belong to the same cluster, but unreachable endpoints are not checked", async () => {
    await expect(check("prod-1", undefined, "prod-1")).resolves.toBeUndefined();
    await expect(check("prod-1", undefined, "test-2")).rejects.toThrow(
      "belong to two clusters, http://127.0.0.1:1 in prod and http://127.0.0.1:3 in test: list the nodes of only one",
    );
    await expect(check("prod-1", "prod-2")).rejects.toThrow("in prod-1 and http://127.0.0.1:2 in prod-2");
  });
});
