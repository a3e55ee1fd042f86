/** Reads must not change the in-memory representation: a packed hold stays packed after any lookup. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { routes } from "../../../src/api/routes.ts";
import { tableOf } from "../../../src/core/locks/packed/state.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";
import { handlers } from "../../../src/server/frontend/handlers/routes/table.ts";
import type { Proposal } from "../../../src/server/node/contract.ts";
import { appFor, type MemberFixture, startMember } from "../../server/frontend/harness.ts";
import { until } from "../../support/wait.ts";

const holds = 20;
const claimId = "c3";
let member: MemberFixture;
let app: ReturnType<typeof appFor>["app"];

function packed(): number {
  return tableOf(member.node.staleView().state as MachineState).held.size;
}

function propose(proposal: Proposal): Promise<void> {
  return new Promise((resolve, reject) => {
    member.node.propose(proposal, ({ kind }) => (kind === "applied" ? resolve() : reject(new Error(kind))));
  });
}

beforeAll(async () => {
  // An unpacked hold stays unpacked for 30 entries, long enough for the tests to notice.
  member = startMember({}, { idleEntries: 30 });
  await until(() => member.node.status().isServing);
  ({ app } = appFor(member.node));
  const open = { lockDelayMs: undefined, label: "", metadata: [] };
  await propose({
    kind: "open-session",
    sessionId: "s",
    sessionRef: "0123456789abcdef",
    ttlMs: 60_000,
    ...open,
  });
  for (let i = 0; i < holds; i++)
    await propose({
      kind: "acquire",
      sessionId: "s",
      claimId: `c${i}`,
      resources: [{ kind: "lock", name: `l${i}`, mode: "exclusive" }],
      waitMs: 0,
      lockDelayMs: undefined,
      maxHoldMs: undefined,
      minHoldMs: undefined,
      owner: "thread",
      metadata: [],
      cancelOnDisconnect: true,
    });
  while (packed() < holds) await propose({ kind: "advance-time" });
});

afterAll(() => member.stop());

const paths = Object.entries(routes).flatMap(([id, { method, path }]) => {
  // A backup waits for a snapshot, which this member never takes.
  if (method !== "GET" || !(id in handlers) || id === "get-backup" || id === "connect") return [];
  const own = path.startsWith("/v1/sessions") ? "s" : claimId;
  return [path.replace("{name}", "l3").replace("{id}", own)];
});

it.each(paths)("GET %s does not unpack any packed hold", async (url) => {
  for (const query of ["", "?consistency=stale"]) {
    const { statusCode } = await app.inject({ method: "GET", url: `${url}${query}` });

    expect(statusCode).toBeLessThan(500);
    expect(packed()).toBe(holds);
  }
});

it("a batch get, a sequencer check and request cleanup do not unpack any packed hold", async () => {
  const found = await app.inject({ method: "GET", url: `/v1/claims/${claimId}` });
  const { sequencer } = found.json<{ resources: [{ sequencer: string }] }>().resources[0];

  const checked = await app.inject({
    method: "POST",
    url: "/v1/sequencers:check",
    payload: { sequencers: [sequencer] },
  });
  const batch = await app.inject({
    method: "POST",
    url: "/v1/batch",
    payload: { operations: [{ op: "get", claimId }] },
  });
  member.node.trackRequest("s", claimId)();
  member.node.watchSession("s", () => undefined)();
  member.node.recordResponded(claimId);
  member.node.abandon(claimId);

  expect([checked.statusCode, batch.statusCode]).toEqual([200, 200]);
  expect(checked.json()).toMatchObject({ results: [{ status: "current" }] });
  expect(packed()).toBe(holds);
});
