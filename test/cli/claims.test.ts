/** Tests that a command waiting for a lock keeps its queue position across consecutive long polls. */
import { expect, it, vi } from "vitest";
import { claim, WaitDeadline } from "../../src/cli/claims.ts";
import { createHttpClient } from "../../src/cli/http-client.ts";
import { openSession } from "../../src/cli/sessions.ts";
import { withServerForEach } from "../clients/typescript/integration/server.ts";
import { until } from "../support/wait.ts";

const setup = withServerForEach();
const { signal } = new AbortController();
const rest = {
  deadline: new WaitDeadline(60_000),
  lockDelayMs: undefined,
  maxHoldMs: undefined,
  owner: undefined,
};

/** Load balancers and proxies may close a connection that has been idle for 8 s or more. */
const maxPollMs = 6_000;

it("a command waiting for a lock keeps each long poll shorter than a proxy's idle timeout", async () => {
  const holder = await setup.client().lock("deploy");
  const client = createHttpClient({ endpoints: [setup.server.url], timeoutMs: 10_000 });
  const session = await openSession(client, { ttlMs: 60_000, label: undefined, signal });
  setup.atEnd(() => session.close());
  const requestSpy = vi.spyOn(client, "request");
  const wanted = { lock: "deploy", mode: "exclusive" } as const;
  const waiting = claim({
    scope: "session",
    client,
    session,
    wanted,
    signal,
    waiting: () => undefined,
    ...rest,
  });
  const polls = () =>
    requestSpy.mock.calls.map(([request]) => request).filter(({ method }) => method === "GET");
  await until(() => polls().length === 2);

  await holder.release();
  await (await waiting).hold.release();

  for (const { pollMs, sessionId } of polls()) {
    expect(pollMs).toBeLessThanOrEqual(maxPollMs);
    // The poll carries the session ID, so the claim leaves the queue immediately if the process is killed.
    expect(sessionId).toBe(session.id);
  }
});
