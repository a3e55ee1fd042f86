/**
 * Runs both ends of the proxy link in virtual time, over connections whose loss each end notices at a different
 * time. Every request must get a response or a close.
 */
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { createPrng } from "../../../../src/base/prng.ts";
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import type { OtherMembers } from "../../../../src/server/frontend/handlers/contract.ts";
import { ForwardedClients } from "../../../../src/server/frontend/proxy/forwarded-clients.ts";
import { Forwarding } from "../../../../src/server/frontend/proxy/forwarding.ts";
import { scaled } from "../../../support/scale.ts";
import { testSeeds } from "../../../support/seed.ts";
import { optionsFor, stubNode } from "./harness.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "performance"] });
});
afterEach(() => void vi.useRealTimers());

type End = "leader" | "follower";

function createLink(seed: number) {
  const random = createPrng(seed, "link");
  const dial = () => ({ leader: true, follower: true, isBroken: false, delayMs: random.pick([1, 20, 300]) });
  const connections = [dial(), dial()];
  const state = { isStuck: false };
  /** Each end sends on the oldest connection that it takes for open. */
  const sendTo = (to: End) => (_: string, text: string) => {
    const connection = connections.find((each) => each[to === "leader" ? "follower" : "leader"]);
    if (connection === undefined || state.isStuck) return false;
    if (!connection.isBroken)
      setTimeout(
        () => connection[to] && ends[to].handleMessage("peer", JSON.parse(text)),
        connection.delayMs,
      );
    return true;
  };
  const leader = stubNode({
    propose: (_, reply) => void setTimeout(() => reply({ kind: "indeterminate" }), random.pick([1, 500])),
  });
  const follower = stubNode({ notLeading: () => ({ kind: "not-leader", leader: "n2" }) });
  const ends = {
    leader: new ForwardedClients(
      createContext(optionsFor(leader)),
      { send: sendTo("follower") } as OtherMembers,
      { newId: () => "id" },
    ),
    follower: new Forwarding(createContext(optionsFor(follower)), {
      redirectedClients: 0,
      leader: () => ({ member: "peer", takesClients: true }),
      send: sendTo("leader"),
    }),
  };

  function breakConnection(noticedAfterMs: Record<End, number>): void {
    const working = connections.filter(({ isBroken }) => !isBroken);
    if (working.length === 0) return;
    const connection = random.pick(working);
    connection.isBroken = true;
    for (const end of ["leader", "follower"] as const)
      setTimeout(() => {
        connection[end] = false;
        ends[end].handlePeerDisconnect("peer");
      }, noticedAfterMs[end]);
    setTimeout(() => connections.push(dial()), random.pick([10, 1_500]));
  }

  function connect() {
    let n = 0;
    const client = {
      isOpen: true,
      pending: new Set<number>(),
      request(requestClass: "ordinary" | "renewal") {
        client.pending.add(++n);
        const text = JSON.stringify({ n, method: "POST", path: "/v1/sessions", body: {} });
        forwarder.take({ text, requests: [{ requestClass }] });
      },
    };
    const close = () => {
      client.isOpen = false;
      forwarder.end();
    };
    const forwarder = ends.follower.add({
      caller: { address: "127.0.0.1", headers: {} },
      requiresProxy: true,
      send: (text) => {
        for (const response of [JSON.parse(text)].flat()) client.pending.delete(response.n);
      },
      isReading: () => true,
      close,
      terminate: close,
      pause: () => undefined,
      resume: () => undefined,
      serveLocally: () => expect.unreachable(),
    });
    return client;
  }

  return { random, state, ends, breakConnection, connect };
}

it("every proxied request gets a response or a close, whenever each end notices a lost connection", () => {
  for (const seed of testSeeds(scaled(2_000))) {
    const { random, state, ends, breakConnection, connect } = createLink(seed);
    const clients: ReturnType<typeof connect>[] = [];
    const delay = () => random.pick([0, 30, 400, 2_000]);

    for (let step = 0; step < 20; step++) {
      if (step === 0 || random.chance(0.4)) clients.push(connect());
      const client = random.pick(clients);
      if (client.isOpen) client.request(random.pick(["ordinary", "renewal"] as const));
      if (random.chance(0.15)) breakConnection({ leader: delay(), follower: delay() });
      state.isStuck = random.chance(0.1);
      vi.advanceTimersByTime(random.pick([0, 10, 60, 300]));
    }
    state.isStuck = false;
    vi.advanceTimersByTime(6_000);
    const late = connect();
    late.request("ordinary");
    vi.advanceTimersByTime(3_000);
    ends.follower.close();

    const ignored = [...clients, late].filter(({ isOpen, pending }) => isOpen && pending.size > 0);
    expect([ignored.length, late.isOpen], `seed ${seed}`).toEqual([0, true]);
  }
});

it("idle and renewing clients stay connected if only the leader notices a lost connection", () => {
  const { ends, connect } = createLink(1);
  const [idle, renewing] = [connect(), connect()];
  idle.request("ordinary");
  vi.advanceTimersByTime(2_000);

  renewing.request("renewal");
  ends.leader.handlePeerDisconnect("peer");
  vi.advanceTimersByTime(2_000);
  idle.request("ordinary");
  vi.advanceTimersByTime(2_000);

  for (const { isOpen, pending } of [idle, renewing]) expect([isOpen, pending.size]).toEqual([true, 0]);
});

it("the leader gives up on notifying a member that stays unreachable", () => {
  const { state, ends, connect } = createLink(1);
  connect().request("ordinary");
  vi.advanceTimersByTime(2_000);
  ends.follower.close();

  state.isStuck = true;
  ends.leader.handlePeerDisconnect("peer");
  vi.advanceTimersByTime(120_000);

  expect(vi.getTimerCount()).toBe(0);
});
