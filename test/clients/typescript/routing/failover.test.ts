/** How requests get past a node that is silent or unreachable, against scripted nodes on a fake clock. */
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { createRequests } from "../../../../src/clients/typescript/routing/requests.ts";
import type {
  ClientHttpRequest,
  ClientHttpResponse,
} from "../../../../src/clients/typescript/transport/http-types.ts";
import { fakeTimeHost, pendingTimers } from "../fake-time-host.ts";

const [n1, n2, n3] = ["http://n1:1", "http://n2:1", "http://n3:1"] as const;
const endpoints = [n1, n2, n3];
const idOf = (origin: string): string => new URL(origin).hostname;
const listLocks = { method: "GET", path: "/v1/locks" } as const;

let cluster: {
  term: number;
  leader: string;
  silent?: string;
  down?: string;
  holdsPolls: boolean;
  proxies: boolean;
};
/** Every request, as `origin path`. */
let sent: string[];
let openPolls: Set<() => void>;

beforeEach(() => {
  vi.useFakeTimers();
  pendingTimers.clear();
  cluster = { term: 3, leader: n1, holdsPolls: true, proxies: true };
  sent = [];
  openPolls = new Set();
});

afterEach(() => void vi.useRealTimers());

function elect(leader: string): void {
  cluster = { ...cluster, term: cluster.term + 1, leader };
  respondToPolls();
}

function respondToPolls(): void {
  for (const respond of openPolls) respond();
  openPolls.clear();
}

function exchange(
  url: string,
  { ending = {}, headers, queued }: ClientHttpRequest,
): Promise<ClientHttpResponse> {
  // `n2.internal` is another name for `n2`.
  const { origin, pathname, search, searchParams } = new URL(url.replace(".internal", ""));
  const passOn = headers?.["holdfast-pass-on"] !== undefined;
  sent.push(`${origin} ${pathname}${search}`);
  return new Promise((resolve, reject) => {
    const respond = (status: number, more = {}): void => {
      const { term } = cluster;
      const leader = idOf(cluster.leader);
      const members = endpoints.map((http) => ({
        id: idOf(http),
        http,
        role: http === cluster.leader ? "leader" : "follower",
        state: http === cluster.down ? "down" : "up",
      }));
      const own = { "holdfast-node": idOf(origin), "holdfast-term": String(term), ...more };
      resolve({ status, headers: own, text: JSON.stringify({ term, leader, members, keepAliveNodes: 1 }) });
    };
    const succeed = (): void => respond(200);
    ending.end = () => {
      openPolls.delete(succeed);
      reject(new Error("aborted"));
    };
    if (origin === cluster.silent) queued?.();
    else if (pathname === "/v1/claims/waiting" && origin === cluster.leader) queued?.();
    else if (search !== "" && !cluster.holdsPolls)
      resolve({
        status: 503,
        headers: { "holdfast-node": origin },
        text: '{"code":"overloaded","reason":"watchers"}',
      });
    else if (Number(searchParams.get("afterTerm") ?? 0) >= cluster.term) openPolls.add(succeed);
    else if (pathname === "/v1/cluster" || origin === cluster.leader || (passOn && cluster.proxies))
      succeed();
    else respond(307, { location: cluster.leader });
  });
}

/** Returns a client that has talked to the leader n1, which then goes silent. */
async function clientOfSilentLeader() {
  const requests = createRequests({ endpoints, timeoutMs: 30_000, host: { ...fakeTimeHost, exchange } });
  await requests.learnMembers();
  await vi.advanceTimersByTimeAsync(6_000);
  cluster.silent = n1;
  sent = [];
  return requests;
}

it("pending requests share one poll for a new leader, and are resent as soon as it is elected", async () => {
  const requests = await clientOfSilentLeader();
  const queued = { method: "POST", path: "/v1/claims", pollMs: 0 } as const;
  const pending = [requests.request(listLocks), requests.request(queued)];
  await vi.advanceTimersByTimeAsync(4_000);

  elect(n3);
  await vi.advanceTimersByTimeAsync(1);

  expect(sent.filter((line) => !line.includes("afterTerm=4"))).toEqual([
    `${n1} /v1/locks`,
    `${n1} /v1/claims`,
    `${n2} /v1/cluster`,
    `${n2} /v1/cluster?afterTerm=3&member=n1&pollMs=25000`,
    `${n2} /v1/locks`,
    `${n2} /v1/claims`,
  ]);
  expect(await Promise.all(pending)).toMatchObject([{ status: 200 }, { status: 200 }]);
  expect([openPolls.size, pendingTimers.size]).toEqual([0, 0]);
});

it("a client with one connection polls for a new leader as soon as it has opened a second", async () => {
  const requests = await clientOfSilentLeader();
  void requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(300);

  elect(n2);
  await vi.advanceTimersByTimeAsync(1);

  expect(sent).toContain(`${n2} /v1/locks`);
});

it("a request that is not slow yet leaves a deposed leader together with the slow ones", async () => {
  const requests = await clientOfSilentLeader();
  void requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(200);
  void requests.request({ method: "GET", path: "/v1/sessions" });
  await vi.advanceTimersByTimeAsync(100);

  elect(n2);
  await vi.advanceTimersByTimeAsync(1);

  expect(sent).toContain(`${n2} /v1/sessions`);
});

it("a waiting request polls for a new leader at most once a minute if the nodes have too many polls", async () => {
  const requests = await clientOfSilentLeader();
  cluster.holdsPolls = false;

  void requests.request({ method: "POST", path: "/v1/claims", pollMs: 0 });
  await vi.advanceTimersByTimeAsync(100_000);

  expect(sent.filter((line) => line.includes("afterTerm"))).toHaveLength(2);
});

it.each([
  ["in flight", true],
  ["rejected", false],
])(
  "a waiter does not reopen the connection that keepalives close while its poll is %s",
  async (_, holdsPolls) => {
    const requests = await clientOfSilentLeader();
    cluster = { term: 3, leader: n1, holdsPolls, proxies: true };
    const keepAlive = {
      method: "POST",
      path: "/v1/sessions/s:keepalive",
      leaseLeftMs: 9_000,
      onFailure() {},
    } as const;

    void requests.request({ method: "GET", path: "/v1/claims/waiting", pollMs: 25_000 });
    for (let i = 0; i < 10; i++) {
      await vi.advanceTimersByTimeAsync(2_000);
      void requests.keepAlive(keepAlive);
    }

    expect(sent.filter((line) => line.endsWith("/v1/cluster"))).toEqual([`${n2} /v1/cluster`]);
  },
);

it("a request proxied by an unresponsive follower is resent to the node that reports the follower as down", async () => {
  const requests = await clientOfSilentLeader();
  const first = requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(5_001);
  await first;
  [cluster.silent, sent] = [n2, []];
  const pending = requests.request({ method: "POST", path: "/v1/claims", pollMs: 0 });
  await vi.advanceTimersByTimeAsync(1_000);

  cluster.down = n2;
  respondToPolls();
  await vi.advanceTimersByTimeAsync(1);

  expect(sent).toEqual([
    `${n2} /v1/claims`,
    `${n3} /v1/cluster`,
    `${n3} /v1/cluster?afterTerm=3&member=n2&pollMs=25000`,
    `${n3} /v1/claims`,
  ]);
  expect((await pending).status).toBe(200);
});

it("a new client abandons an unresponsive first endpoint after half of its timeout", async () => {
  cluster = { ...cluster, leader: n2, silent: n1, down: n1 };
  const requests = createRequests({ endpoints, timeoutMs: 3_000, host: { ...fakeTimeHost, exchange } });

  const pending = requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(1_700);

  expect(sent.filter((line) => line.includes("/v1/locks"))).toEqual([`${n1} /v1/locks`, `${n2} /v1/locks`]);
  expect((await pending).status).toBe(200);
});

it("the poll for a new leader outlasts its request, but does not keep the process alive", async () => {
  const requests = await clientOfSilentLeader();
  const controller = new AbortController();
  const pending = requests.request({ ...listLocks, signal: controller.signal }).catch(() => "aborted");
  await vi.advanceTimersByTimeAsync(600);
  expect(openPolls.size).toBe(1);

  controller.abort();
  await vi.advanceTimersByTimeAsync(0);

  expect([await pending, openPolls.size, pendingTimers.size]).toEqual(["aborted", 1, 0]);
});

it("a client that cannot reach the leader stays with a follower", async () => {
  const requests = await clientOfSilentLeader();

  const first = requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(5_001);
  await first;
  await requests.request(listLocks);

  expect(sent.filter((line) => line.includes("/v1/locks"))).toEqual([
    `${n1} /v1/locks`,
    `${n2} /v1/locks`,
    `${n2} /v1/locks`,
  ]);
});

it("a client follows the redirect of a follower that does not proxy", async () => {
  const requests = await clientOfSilentLeader();
  cluster.proxies = false;
  const pending = requests.request(listLocks);
  await vi.advanceTimersByTimeAsync(4_000);

  cluster.silent = "";
  await vi.advanceTimersByTimeAsync(2_000);

  expect(sent.at(-1)).toBe(`${n1} /v1/locks`);
  expect((await pending).status).toBe(200);
});

it.each([
  ["keeps a poll that is pending on the new leader", n2, [`${n2} /v1/claims/waiting`]],
  [
    "resends a poll that is pending on the old leader",
    n1,
    [`${n1} /v1/claims/waiting`, `${n3} /v1/claims/waiting`],
  ],
])("a client that uses other names than the advertised ones %s", async (_, first, polls) => {
  const aliases = [first, n3].map((origin) => origin.replace(":1", ".internal:1"));
  const requests = createRequests({
    endpoints: aliases,
    timeoutMs: 30_000,
    host: { ...fakeTimeHost, exchange },
  });
  await requests.learnMembers();
  cluster.silent = n1;
  elect(n2);

  void requests.request({ method: "GET", path: "/v1/claims/waiting", pollMs: 20_000 });
  await vi.advanceTimersByTimeAsync(2_000);

  expect(sent.filter((line) => line.includes("waiting"))).toEqual(polls);
});
