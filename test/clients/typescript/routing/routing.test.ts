/** How requests treat load balancers, other services and other clusters, against scripted hosts on a fake clock. */
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { endpointOf, localEndpoints } from "../../../../src/api/endpoints.ts";
import { createClaims } from "../../../../src/clients/typescript/protocol/claims.ts";
import { createRequests, type RequestsOptions } from "../../../../src/clients/typescript/routing/requests.ts";
import { ClientSession } from "../../../../src/clients/typescript/session/session.ts";
import { createTokenSource } from "../../../../src/clients/typescript/session/token-supplier.ts";
import { createElapsedClock } from "../../../../src/clients/typescript/transport/elapsed-clock.ts";
import type {
  ClientHttpRequest,
  ClientHttpResponse,
} from "../../../../src/clients/typescript/transport/http-types.ts";
import { fakeTimeHost, pendingTimers } from "../fake-time-host.ts";

const [gateway, n1, n2] = ["http://gateway", "http://n1", "http://n2"] as const;
const listLocks = { method: "GET", path: "/v1/locks" } as const;
const keepAlive = { method: "POST", path: "/v1/sessions/s:keepalive" } as const;

type Headers = Readonly<Record<string, string>>;
/** Returns undefined to stay silent. */
type Service = (path: string, headers: Headers) => ClientHttpResponse | undefined;

let services: Record<string, Service>;
/** Every request except those for the cluster view. */
let sent: string[];
let delayMs: number;

beforeEach(() => {
  vi.useFakeTimers();
  pendingTimers.clear();
  [services, sent, delayMs] = [{}, [], 1];
});

afterEach(() => void vi.useRealTimers());

function exchange(
  url: string,
  { headers = {}, ending = {} }: ClientHttpRequest,
): Promise<ClientHttpResponse> {
  const { origin, pathname } = new URL(url);
  if (!pathname.endsWith("/v1/cluster")) sent.push(url);
  return new Promise((resolve, reject) => {
    const service = services[origin];
    if (service === undefined) throw Object.assign(new Error(), { code: "ECONNREFUSED", isSent: false });
    const response = service(pathname, headers);
    const timer = response && setTimeout(resolve, delayMs, response);
    ending.end = () => {
      clearTimeout(timer);
      reject(new Error("aborted"));
    };
  });
}

/** A node of a cluster that n1 leads. Without an ID, a follower redirects `listLocks` instead of proxying it. */
function node(role: "leader" | "follower", id?: string): Service {
  const own = {
    "holdfast-node": role === "leader" ? n1 : n2,
    ...(id !== undefined && { "holdfast-cluster": id }),
  };
  const members = [n1, n2].map((http) => ({ id: http, http }));
  const view = JSON.stringify({ clusterId: id, leader: n1, term: 1, members });
  return (path, headers) => {
    if (id !== undefined && (headers["holdfast-cluster"] ?? id) !== id)
      return { status: 421, headers: own, text: '{"code":"wrong-cluster"}' };
    if (!path.startsWith("/v1/")) return { status: 404, headers: own, text: '{"code":"not-found"}' };
    if (role === "leader" || path === "/v1/cluster" || (id !== undefined && "holdfast-pass-on" in headers))
      return { status: 200, headers: own, text: view };
    return { status: 307, headers: { ...own, location: n1 + path }, text: "{}" };
  };
}

const silent: Service = () => undefined;
const proxyPage =
  (status: number): Service =>
  () => ({ status, headers: {}, text: '{"code":"no-leader"}' });

function client(endpoints: readonly string[], more: Partial<RequestsOptions> = {}) {
  return createRequests({ endpoints, timeoutMs: 10_000, host: { ...fakeTimeHost, exchange }, ...more });
}

/** Returns the result or the error after `ms`, or "pending". */
async function after(ms: number, work: Promise<unknown>): Promise<unknown> {
  const settled = work.catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(ms);
  return Promise.race([settled, Promise.resolve().then(() => "pending")]);
}

it("a client with a token keeps retrying over TLS if a node that has served it loses its certificate", async () => {
  const secure = node("leader", "a");
  services = { "https://n1": secure, [n1]: secure };
  const requests = client(["n1"], { host: { ...fakeTimeHost, exchange, token: "hft_a" } });
  await after(10, requests.request(listLocks));
  services["https://n1"] = () => {
    throw Object.assign(new Error("wrong version number"), { code: "EPROTO", isSent: false });
  };

  const response = requests.request(listLocks);
  await after(3_000, response);
  services["https://n1"] = secure;

  expect(await after(2_000, response)).toMatchObject({ status: 200 });
  expect(new Set(sent)).toEqual(new Set(["https://n1/v1/locks"]));
});

describe("before it opens a session, a client", () => {
  const open = { method: "POST", path: "/v1/sessions" } as const;

  it("does not wait for a silent member that it has by its advertised address", async () => {
    services = { [n1]: node("leader", "a"), [n2]: silent };

    expect(await after(10, client([n1, n2]).request(open))).toMatchObject({ status: 200 });
  });

  it("waits for the first of two aliases", async () => {
    services = { [gateway]: node("leader", "a") };
    const response = client(["http://alias", gateway]).request(open);

    expect(await after(5_000, response)).toBe("pending");
    expect(sent).toEqual([]);
    services["http://alias"] = node("leader", "a");
    expect(await after(1_000, response)).toMatchObject({ status: 200 });
  });

  it("accepts a single node at one of the default endpoints", async () => {
    services = { "http://127.0.0.1:7401": node("leader", "a") };

    expect(await after(1_000, client(localEndpoints).request(open))).toMatchObject({ status: 200 });
  });
});

async function requestTimes(count: number, requests: ReturnType<typeof client>): Promise<void> {
  for (let i = 0; i < count; i++)
    expect(await after(5, requests.request(listLocks))).toMatchObject({ status: 200 });
}

describe("a client of a follower", () => {
  it.each<[string, Service | undefined]>([
    ["refuses connections", undefined],
    ["is silent", silent],
    ["is another service", proxyPage(200)],
    ["belongs to another cluster", node("leader", "other")],
  ])("loses no time if the leader's address %s", async (_, service) => {
    services = { [gateway]: node("follower", "a"), ...(service && { [n1]: service }) };
    const requests = client([gateway]);

    await after(10, requests.learnMembers());

    await requestTimes(40, requests);

    expect(new Set(sent)).toEqual(new Set([`${gateway}/v1/locks`]));
    expect(pendingTimers.size).toBe(0);
  });

  it("fails over if that node dies during its first long poll", async () => {
    const follower = node("follower", "a");
    services = { [n1]: node("leader", "a"), [n2]: follower };
    const requests = client([n2]);
    await requestTimes(1, requests);
    services[n2] = (path, headers) => (path === "/v1/cluster" ? follower : proxyPage(502))(path, headers);

    const poll = requests.request({ method: "GET", path: "/v1/claims/c", sessionId: "s", pollMs: 1_000 });
    await vi.advanceTimersByTimeAsync(5);
    delete services[n2];

    expect(await after(1_000, poll)).toMatchObject({ status: 200 });
  });

  it.each([true, false])("discovers the members only if it is long-lived (%s)", async (isLongLived) => {
    services = { [n2]: node("follower", "a") };
    const requests = client([n2], { isLongLived });

    await requestTimes(3, requests);

    expect(requests.members).toEqual(isLongLived ? [n1] : []);
  });

  it("follows no redirect that would drop TLS", async () => {
    services = { "https://gateway": node("follower"), [n1]: node("leader") };

    expect(await after(11_000, client(["https://gateway"]).request(listLocks))).toMatchObject({
      name: "NoResponse",
      message: expect.stringContaining("does not use TLS"),
    });
    expect(new Set(sent)).toEqual(new Set(["https://gateway/v1/locks"]));
  });

  it("spends no time on unreachable members during a failover", async () => {
    services = { [gateway]: node("follower", "a"), [n1]: silent, [n2]: silent };
    const requests = client([gateway]);
    await after(1_100, requests.request(listLocks));
    await after(10, requests.learnMembers());
    [services[gateway], sent] = [proxyPage(502), []];

    const pending = requests.request(keepAlive);
    await vi.advanceTimersByTimeAsync(100);
    services[gateway] = node("follower", "a");

    expect(await after(300, pending)).toMatchObject({ status: 200 });
    expect(sent.filter((url) => !url.startsWith(gateway))).toEqual([]);
  });

  it("moves to the leader when it is busy, and the leader has become reachable", async () => {
    services = { [gateway]: node("follower", "a"), [n1]: silent };
    const requests = client([gateway]);
    await after(10, requests.learnMembers());
    await requestTimes(20, requests);
    await vi.advanceTimersByTimeAsync(20_000);
    services[n1] = node("leader", "a");

    await requestTimes(20, requests);

    expect(sent.at(-1)).toBe(`${n1}/v1/locks`);
  });

  it.each(["a", undefined])("does not fail on a slow network (cluster ID: %s)", async (id) => {
    services = { [gateway]: node("follower", id), [n1]: node("leader", id) };
    delayMs = 2_000;

    expect(await after(8_100, client([gateway]).request(listLocks))).toMatchObject({ status: 200 });
  });
});

describe("a response that is not from a node", () => {
  it("is reported in place of unreachable members", async () => {
    services = { [gateway]: node("leader", "a") };
    const requests = client([gateway]);
    await after(10, requests.learnMembers());
    services[gateway] = proxyPage(403);

    expect(await after(11_000, requests.request(listLocks))).toMatchObject({ failure: { status: 403 } });
  });

  it.each([200, 401, 404, 410, 503])("leaves the outcome unknown until the timeout (%i)", async (status) => {
    services = { [gateway]: node("leader", "a") };
    const requests = client([gateway]);
    await after(10, requests.request(listLocks));
    services[gateway] = proxyPage(status);

    const pending = requests.request(keepAlive);

    expect(await after(8_000, pending)).toBe("pending");
    expect(await after(3_000, pending)).toMatchObject({ name: "NoResponse", isInDoubt: true });
  });

  it("fails the request at once if no node has ever responded", async () => {
    services = { [gateway]: proxyPage(404) };

    expect(await after(10, client([gateway]).request(listLocks))).toMatchObject({
      message: `${gateway} responded with status 404, but is not a Holdfast node`,
      isInDoubt: false,
    });
  });
});

it.each([
  ["node", { "holdfast-node": "n" }],
  ["proxy", {}],
])("concurrent requests share one call of the token function after a %s's 401", async (_, headers) => {
  let calls = 0;
  const token = createTokenSource(() => `t${++calls}`);
  const rejection = { status: 401, headers, text: "{}" };
  services = { [n1]: (...request) => (token.current === "t1" ? rejection : node("leader")(...request)) };
  const requests = client([n1], { host: { ...fakeTimeHost, exchange, token } });

  const responses = await after(10, Promise.all([1, 2, 3].map(() => requests.request(listLocks))));

  expect([responses, calls]).toMatchObject([[{ status: 200 }, { status: 200 }, { status: 200 }], 2]);
});

describe("another cluster", () => {
  async function clientOfClusterA(endpoints: readonly string[]) {
    for (const origin of endpoints) services[origin] = node("leader", "a");
    const requests = client(endpoints);
    await after(10, requests.learnMembers());
    const replaced = vi.fn();
    requests.onReplaced(replaced);
    return { requests, replaced };
  }

  it("is never adopted from an advertised address", async () => {
    const { requests } = await clientOfClusterA([gateway]);
    services = { [n1]: node("leader", "b") };

    expect(await after(11_000, requests.request(listLocks))).toMatchObject({ name: "NoResponse" });
    expect(requests.clusterId).toBe("a");
  });

  it("is not adopted while a configured endpoint belongs to the current one", async () => {
    const { requests, replaced } = await clientOfClusterA([n1, n2]);
    services[n1] = node("leader", "b");

    expect(await after(10, requests.request(listLocks))).toMatchObject({ body: { clusterId: "a" } });
    expect(replaced).not.toHaveBeenCalled();
  });

  it("is adopted from a configured endpoint, and gets no request of an old session", async () => {
    const { requests, replaced } = await clientOfClusterA([gateway]);
    services[gateway] = node("leader", "b");

    const responses = await after(
      100,
      Promise.all([requests.request(keepAlive), requests.request(listLocks)]),
    );

    expect(responses).toMatchObject([{ status: 410 }, { body: { clusterId: "b" } }]);
    expect(await requests.request({ ...keepAlive, clusterId: "a" })).toMatchObject({ status: 410 });
    expect(sent.filter((url) => url.includes("keepalive"))).toHaveLength(1);
    expect(replaced).toHaveBeenCalledOnce();
  });

  it.each([
    ["body", { body: { sessionId: "s" } }],
    ["header", { sessionId: "s" }],
  ])("gets no retry of a request that names an old session only in its %s", async (_, session) => {
    const { requests } = await clientOfClusterA([gateway]);
    services[gateway] = node("leader", "b");

    const response = await after(100, requests.request({ method: "POST", path: "/v1/claims", ...session }));

    expect(response).toMatchObject({ status: 410, body: { code: "session-expired" } });
    // The new cluster rejected this try for its cluster ID.
    expect(sent).toEqual([`${gateway}/v1/claims`]);
  });

  /** Returns the options for a session of cluster a, which cluster b has just replaced. */
  async function sessionOptionsAfterReplacement() {
    const { requests } = await clientOfClusterA([gateway]);
    services[gateway] = (path, headers) => {
      const response = node("leader", "b")(path, headers);
      const isGrant = response?.status === 200 && path.startsWith("/v1/sessions");
      return isGrant ? { ...response, text: '{"leaseMs":60000,"renewAfterMs":20000}' } : response;
    };
    const parts = { requests, host: fakeTimeHost, timeoutMs: 10_000 };
    const none = { ttlMs: undefined, lockDelayMs: undefined, label: undefined, metadata: undefined };
    const clock = createElapsedClock(fakeTimeHost);
    return { ...parts, ...none, claims: createClaims(parts), clock, maxStallMs: 0 };
  }

  it("opens a session that was requested from the old one", async () => {
    const options = await sessionOptionsAfterReplacement();

    const session = await after(100, ClientSession.openNamed(options, "deploy"));

    expect(session).toMatchObject({ isOver: false });
    // One try is rejected for its cluster ID. The response to the next is discarded, because its call began earlier.
    expect(sent).toEqual(Array(3).fill(`${gateway}/v1/sessions`));
  });

  it("does not lend its session of the same ID to a client that was joining the old one", async () => {
    const options = await sessionOptionsAfterReplacement();

    const failure = await after(100, ClientSession.borrow(options, "as.0123"));

    expect(failure).toMatchObject({ name: "RefusedError", code: "session-expired" });
  });
});

describe("an endpoint's path", () => {
  it.each([
    ["https://GW.example/a/B/", "https://gw.example/a/B"],
    ["http://gw/a/v1/", "http://gw/a"],
    ["http://n1:7400/v1", "http://n1:7400"],
    ["GW:80/a?b", "gw:80/a"],
  ])("is parsed from %s", (text, endpoint) => {
    expect(endpointOf(text, new URL(text.includes("://") ? text : `http://${text}`))).toBe(endpoint);
  });

  it("is kept for that endpoint, even after a node's 404, but not for a redirect's target", async () => {
    const gone = { status: 404, headers: { "holdfast-node": "n" }, text: "{}" };
    services[n1] = node("leader", "a");
    services[gateway] = (path, headers) =>
      path.includes("keepalive") ? gone : node("follower")(path.replace("/locks/", "/"), headers);
    const requests = client([`${gateway}/locks`]);

    expect(await after(10, requests.request(keepAlive))).toMatchObject({ status: 404 });
    await after(100, requests.request(listLocks));

    expect(sent.slice(1)).toEqual([`${gateway}/locks/v1/locks`, `${n1}/v1/locks`]);
  });

  it("is named in the error if the node has no route under it", async () => {
    services = { [n1]: node("leader", "a") };

    const error = await after(10, client([`${n1}/anything`]).request(listLocks));

    expect(error).toMatchObject({ name: "NoResponse", isInDoubt: false });
    expect((error as Error).message).toMatchInlineSnapshot(
      `"http://n1/anything responded with status 404, so its path is probably wrong: remove the path, unless a gateway requires one"`,
    );
  });
});
