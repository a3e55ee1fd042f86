/**
 * Tests how closing a connection affects a claim (Guarantees §3). Requests use raw sockets so that each test
 * controls when the connection closes. The test then waits for the effect to appear in the state machine.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Claim } from "../../../../src/core/locks/records.ts";
import type { AuditEntry } from "../../../../src/server/frontend/handlers/contract.ts";
import { until } from "../../../support/wait.ts";
import {
  appFor,
  delegate,
  type RawConnection,
  rawConnection,
  type ServerFixture,
  startServer,
} from "../harness.ts";

let server: ServerFixture;
let names = 0;
/** Number of long-polling requests seen, by claim ID. */
const held = new Map<string, number>();
/** The claims whose long poll the server has ended. */
const unwatched = new Set<string>();

beforeAll(async () => {
  server = await startServer({
    wrap: (node) =>
      delegate(node, {
        watchClaim(claimId, listener) {
          held.set(claimId, (held.get(claimId) ?? 0) + 1);
          const stop = node.watchClaim(claimId, listener);
          return () => {
            unwatched.add(claimId);
            stop();
          };
        },
      }),
  });
});

afterAll(() => server.close());

/**
 * Sets up a lock that another session holds under the claim ID `first`. The test then creates the claim
 * `second`.
 */
async function arrange() {
  const n = ++names;
  const [mine, theirs] = [await server.openSession(), await server.openSession()];
  const [lock, first, second] = [`hang-up/${n}`, `first-${n}`, `second-${n}`];
  await server.request("POST", `/v1/locks/${lock}:acquire`, { sessionId: theirs, claimId: first });
  const release = () => server.request("DELETE", `/v1/claims/${first}`, { sessionId: theirs });
  return { lock, mine, theirs, first, second, release };
}

function claimOf(id: string): Claim | undefined {
  return server.node.staleView().state.claims.get(id);
}

function formatAcquire(lock: string, body: object): string {
  const text = JSON.stringify(body);
  return (
    `POST /v1/locks/${lock}:acquire HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n` +
    `Content-Length: ${text.length}\r\n\r\n${text}`
  );
}

function formatPoll(claimId: string, sessionId?: string): string {
  const header = sessionId === undefined ? "" : `Holdfast-Session: ${sessionId}\r\n`;
  return `GET /v1/claims/${claimId} HTTP/1.1\r\nHost: 127.0.0.1\r\n${header}\r\n`;
}

describe("a client that disconnects while its claim waits", () => {
  it.each([
    ["resets", "destroy"],
    ["half-closes", "end"],
  ] as const)("has its claim cancelled when it %s the connection", async (_how, method) => {
    const { lock, mine, first, second } = await arrange();
    const connection = rawConnection(
      server.server.port,
      formatAcquire(lock, { sessionId: mine, claimId: second, waitMs: 60_000 }),
    );
    await until(() => claimOf(second)?.state === "waiting");

    connection.socket[method]();
    await until(() => claimOf(second)?.state === "ended");

    expect(claimOf(second)?.end?.reason).toBe("cancelled");
    expect(claimOf(first)?.state).toBe("held");
  });

  it('keeps the claim with onDisconnect "keep"', async () => {
    const { lock, mine, second, release } = await arrange();
    const body = { sessionId: mine, claimId: second, waitMs: 60_000, onDisconnect: "keep" };
    const connection = rawConnection(server.server.port, formatAcquire(lock, body));
    await until(() => claimOf(second)?.state === "waiting");

    connection.socket.destroy();
    await until(() => unwatched.has(second));
    await release();

    expect(claimOf(second)?.state).toBe("held");
  });

  it("also has a pipelined claim cancelled", async () => {
    const { lock, mine, second } = await arrange();
    const third = `third-${names}`;
    const connection = rawConnection(
      server.server.port,
      formatAcquire(lock, { sessionId: mine, claimId: second, waitMs: 60_000 }) +
        formatAcquire(lock, { sessionId: mine, claimId: third, waitMs: 60_000 }),
    );
    await until(() => claimOf(second)?.state === "waiting" && claimOf(third)?.state === "waiting");

    connection.socket.destroy();

    await until(() => claimOf(second)?.state === "ended" && claimOf(third)?.state === "ended");
  });

  it("keeps the claim while a retry is in flight on another connection", async () => {
    const { lock, mine, second, release } = await arrange();
    const body = { sessionId: mine, claimId: second, waitMs: 60_000 };
    const lost = rawConnection(server.server.port, formatAcquire(lock, body));
    await until(() => claimOf(second)?.state === "waiting");
    const retry = server.request("POST", `/v1/locks/${lock}:acquire`, body);
    await until(() => held.get(second) === 2);

    lost.socket.destroy();
    await until(() => unwatched.has(second));
    await release();

    expect((await retry).body).toMatchObject({ state: "held" });
  });
});

describe("a client that disconnects before the response", () => {
  it("does not keep a lock whose grant it never received", async () => {
    // Delay the acquire proposal until the client has disconnected.
    let propose = (): void => undefined;
    const slow = await startServer({
      wrap: (node) =>
        delegate(node, {
          propose(proposal, reply) {
            if (proposal.kind !== "acquire") return node.propose(proposal, reply);
            propose = () => node.propose(proposal, reply);
          },
        }),
    });
    const mine = await slow.openSession();
    const never = propose;
    const connection = rawConnection(
      slow.server.port,
      formatAcquire("a", { sessionId: mine, claimId: "unheard" }),
    );
    await until(() => propose !== never);

    connection.socket.end();
    await connection.receive();
    await slow.request("GET", "/livez");
    propose();
    const { state } = slow.node.staleView();
    await until(() => state.claims.get("unheard")?.state === "ended");

    expect(connection.received()).toBe("");
    expect(state.claims.get("unheard")).toMatchObject({
      grant: { fence: expect.any(Number) },
      end: { reason: "cancelled" },
    });
    expect((await slow.request("GET", "/v1/locks/a")).body["state"]).toBe("free");
    // The session did not end the claim itself, so its next keepalive reports that the claim ended.
    const { body } = await slow.request("POST", `/v1/sessions/${mine}:keepalive`);
    expect(body["ended"]).toMatchObject([{ claimId: "unheard", reason: "cancelled" }]);
    await slow.close();
  });

  it("does not cancel another session's claim that has the same ID", async () => {
    const { lock, mine, theirs, second } = await arrange();
    await server.request("POST", `/v1/locks/${lock}:acquire`, {
      sessionId: theirs,
      claimId: second,
      waitMs: 60_000,
      pollMs: 0,
    });

    for (let i = 0; i < 20; i++) {
      const connection = rawConnection(
        server.server.port,
        formatAcquire(lock, { sessionId: mine, claimId: second }),
      );
      await until(() => !connection.socket.connecting);
      connection.socket.destroySoon();
      await until(() => connection.socket.destroyed);
    }
    await server.request("GET", `/v1/locks/${lock}`);

    expect(claimOf(second)?.state).toBe("waiting");
  });
});

describe("a client that disconnects from a long poll", () => {
  async function waiting(): Promise<{ mine: string; second: string }> {
    const { lock, mine, second } = await arrange();
    await server.request("POST", `/v1/locks/${lock}:acquire`, {
      sessionId: mine,
      claimId: second,
      waitMs: 60_000,
      pollMs: 0,
    });
    return { mine, second };
  }

  /** Polls over a raw socket. Resolves once the server is holding the request. */
  async function poll(claimId: string, sessionId?: string): Promise<RawConnection> {
    const before = held.get(claimId) ?? 0;
    const connection = rawConnection(server.server.port, formatPoll(claimId, sessionId));
    await until(() => (held.get(claimId) ?? 0) > before);
    return connection;
  }

  it("cancels the claim if the poll included the claim's session ID", async () => {
    const { mine, second } = await waiting();
    const connection = await poll(second, mine);

    connection.socket.destroy();
    await until(() => claimOf(second)?.state === "ended");

    expect(claimOf(second)?.end?.reason).toBe("cancelled");
  });

  it("leaves the claim unchanged if the poll did not include the claim's session ID", async () => {
    const { second } = await waiting();
    const otherSession = await server.openSession();
    for (const presented of [undefined, otherSession]) {
      const connection = await poll(second, presented);
      connection.socket.destroy();
      await until(() => connection.socket.destroyed);
    }
    await server.request("GET", "/v1/locks/none");
    await server.openSession();

    expect(claimOf(second)?.state).toBe("waiting");
  });
});

describe("a client that never polls after a 202", () => {
  it("loses its queue position after the disconnect grace period", async () => {
    const shortGrace = await startServer({ settings: { disconnectGraceMs: 50 } });
    const mine = await shortGrace.openSession();
    await shortGrace.request("POST", "/v1/locks/a:acquire", { sessionId: mine });
    const body = { sessionId: mine, claimId: "gone", waitMs: 60_000, pollMs: 0 };

    await shortGrace.request("POST", "/v1/locks/a:acquire", body);
    const { state } = shortGrace.node.staleView();
    await until(() => state.claims.get("gone")?.state === "ended");

    expect(state.claims.get("gone")?.end?.reason).toBe("cancelled");
    await shortGrace.close();
  });
});

describe("a connection that closes before its request is handled", () => {
  /**
   * A complete request followed by this garbage makes the server destroy the socket before handling the
   * request.
   */
  const garbage = "\u0001\u0002 nonsense\r\n\r\n";

  it("leaves no claim waiting, and none is granted later", async () => {
    const { lock, mine, second, release } = await arrange();

    await rawConnection(
      server.server.port,
      formatAcquire(lock, { sessionId: mine, claimId: second, waitMs: 60_000 }) + garbage,
    ).receive();
    await server.openSession();
    await until(() => claimOf(second) === undefined || claimOf(second)?.state === "ended");
    await release();

    expect(claimOf(second)?.state).not.toBe("held");
  });

  it("does not keep another session's claim alive by using the same claim ID", async () => {
    const shortGrace = await startServer({ settings: { disconnectGraceMs: 200 } });
    const mine = await shortGrace.openSession();
    await shortGrace.request("POST", "/v1/locks/a:acquire", { sessionId: mine });
    const body = { sessionId: mine, claimId: "victim", waitMs: 60_000, pollMs: 0 };
    await shortGrace.request("POST", "/v1/locks/a:acquire", body);

    const otherBody = { sessionId: "stranger-stranger-1", claimId: "victim", waitMs: 60_000 };
    for (let i = 0; i < 5; i++)
      rawConnection(shortGrace.server.port, formatAcquire("a", otherBody) + garbage);
    const { state } = shortGrace.node.staleView();
    await until(() => state.claims.get("victim")?.state === "ended");

    expect(state.claims.get("victim")?.end?.reason).toBe("cancelled");
    await shortGrace.close();
  });
});

it("the audit log records the address of a client that disconnected before the response", async () => {
  const audited: AuditEntry[] = [];
  const { app } = appFor(undefined, {
    access: () => ({ adminHash: () => undefined, anonymous: () => "none" }),
    audit: (entry) => void audited.push(entry),
  });
  app.addHook("onSend", ({ raw }, _reply, _body, done) => {
    // Simulates a socket whose peer has disconnected.
    Object.defineProperty(raw.socket, "remoteAddress", { value: undefined });
    done();
  });

  await app.inject({ url: "/v1/tokens", headers: { host: "127.0.0.1" }, remoteAddress: "10.0.0.7" });
  await until(() => audited.length > 0);

  expect(audited).toMatchObject([{ did: "list-tokens", from: "10.0.0.7", status: 401 }]);
});
