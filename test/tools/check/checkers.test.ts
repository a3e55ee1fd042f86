import { describe, expect, it } from "vitest";
import { checkHistory } from "./all.ts";
import { latestExpiryMs } from "./expiry.ts";
import { formatFindings, formatOperation } from "./format.ts";
import type {
  Acquire,
  GetResourceOperation,
  History,
  KeepAlive,
  LeaseInterval,
  Open,
  Operation,
  Release,
  Use,
} from "./history.ts";
import { latestCancelMs } from "./unattended.ts";

/** Builds a history with one lock, sessions `a` and `b` with a 6 s TTL, and one operation every 10 ms. */
function historyOf(operations: readonly Operation[], overrides: Partial<History> = {}): History {
  return {
    operations,
    leaseIntervals: [],
    uses: [],
    abandoned: [],
    unattended: [],
    healthy: [{ from: 0, to: 100_000 }],
    capacities: new Map([["pool", 2]]),
    drift: 0.1,
    lockDelayMs: 1_000,
    ...overrides,
  };
}

function commonFields(
  id: number,
  client: string,
  revision: number,
): { readonly [K in "id" | "sentAt" | "respondedAt" | "revision"]: number } & { readonly client: string } {
  return { id, client, sentAt: id * 10, respondedAt: id * 10 + 5, revision };
}

function open(id: number, client: string, revision: number): Open {
  const response = { kind: "live", sessionRef: `ref-${client}`, ttlMs: 6_000, leaseMs: 5_400 } as const;
  return { ...commonFields(id, client, revision), kind: "open", sessionId: client, ttlMs: 6_000, response };
}

function acquire(id: number, client: string, revision: number, overrides: Partial<Acquire> = {}): Acquire {
  return {
    ...commonFields(id, client, revision),
    kind: "acquire",
    sessionId: client,
    claimId: `${client}-1`,
    requested: { name: "lock", mode: "exclusive", permits: 1 },
    capacity: undefined,
    waitMs: 0,
    maxHoldMs: undefined,
    owner: undefined,
    queuedAt: undefined,
    leftAt: undefined,
    response: { kind: "held", fence: revision, claimRevision: revision, permits: 1 },
    ...overrides,
  };
}

function release(id: number, client: string, revision: number): Release {
  const response = { kind: "ended", reason: "released", claimRevision: revision } as const;
  return {
    ...commonFields(id, client, revision),
    kind: "release",
    sessionId: client,
    claimId: `${client}-1`,
    response,
  };
}

function getLock(id: number, revision: number, holders: readonly string[]): GetResourceOperation {
  const shown = holders.map((claimId) => ({ claimId, fence: 2, permits: 1 }));
  const state = holders.length === 0 ? "free" : "held";
  const response = { kind: "shown", state, holders: shown, queue: [], capacity: undefined } as const;
  return { ...commonFields(id, "observer", revision), kind: "look-name", name: "lock", response };
}

function rulesOf(history: History): readonly string[] {
  return [...new Set(checkHistory(history).map(({ rule }) => rule))].sort();
}

describe("history checkers", () => {
  it("accept a grant after a release", () => {
    const history = historyOf([open(1, "a", 1), acquire(2, "a", 2), release(3, "a", 3), acquire(4, "b", 4)]);

    expect(checkHistory(history)).toStrictEqual([]);
  });

  describe("for a release that returns before its acquire is sent", () => {
    const cancelled = { kind: "ended", reason: "cancelled", claimRevision: 2, fence: undefined } as const;
    const withdrawal = { ...release(2, "a", 2), response: cancelled };

    it("accept that the claim is cancelled", () => {
      const history = historyOf([open(1, "a", 1), withdrawal, acquire(3, "a", 3, { response: cancelled })]);

      expect(checkHistory(history)).toStrictEqual([]);
    });

    it("report a grant", () => {
      const history = historyOf([open(1, "a", 1), withdrawal, acquire(3, "a", 3)]);

      expect(rulesOf(history)).toEqual(expect.arrayContaining(["I4-one-end", "L5-linearizability"]));
    });
  });

  it("report a claim that is cancelled before its release is sent", () => {
    const response = { kind: "ended", reason: "cancelled", claimRevision: 2, fence: undefined } as const;

    const history = historyOf([
      open(1, "a", 1),
      acquire(2, "a", 2, { response }),
      { ...release(3, "a", 3), response },
    ]);

    expect(rulesOf(history)).toContain("truth-cause");
  });

  it("detect a second grant of an unreleased lock from timestamps alone", () => {
    const history = historyOf([open(1, "a", 1), acquire(2, "a", 2), acquire(4, "b", 4)]);

    expect(rulesOf(history)).toStrictEqual(["L5-linearizability"]);
  });

  it("accept a second grant if the first holder's session may have expired", () => {
    const late = { sentAt: 5_420, respondedAt: 5_425 };

    const history = historyOf([open(1, "a", 1), acquire(2, "a", 2), acquire(4, "b", 4, late)]);

    expect(checkHistory(history)).toStrictEqual([]);
  });

  it("report a second grant if the first holder's session was renewed in time", () => {
    const late = { sentAt: 5_420, respondedAt: 5_425 };
    const keepAlive: KeepAlive = {
      ...commonFields(3, "a", 3),
      kind: "keepalive",
      sessionId: "a",
      seen: undefined,
      response: { kind: "renewed", ttlMs: 6_000, leaseMs: 5_400, ended: [] },
    };

    const history = historyOf([open(1, "a", 1), acquire(2, "a", 2), keepAlive, acquire(4, "b", 4, late)]);

    expect(rulesOf(history)).toStrictEqual(["L5-linearizability"]);
  });

  it.each([
    ["accept", 70, false],
    ["report", 55, true],
  ])(
    "%s a keepalive that omits an end at %i ms, which is acknowledged from 60 ms on",
    (_, respondedAt, isReported) => {
      const keepAlive = (id: number, revision: number, hasEnd = false): KeepAlive => ({
        ...commonFields(id, "a", revision),
        kind: "keepalive",
        sessionId: "a",
        seen: undefined,
        response: {
          kind: "renewed",
          ttlMs: 6_000,
          leaseMs: 5_400,
          ended: hasEnd ? [{ claimId: "a-1", reason: "max-hold", revision: 3 }] : [],
        },
      });

      const history = historyOf([
        open(1, "a", 1),
        acquire(2, "a", 2, { maxHoldMs: 1, respondedAt: 32 }),
        keepAlive(3, 3, true),
        { ...keepAlive(5, 5), respondedAt },
        { ...keepAlive(6, 4), seen: 3 },
      ]);

      expect(rulesOf(history).includes("witness-claim")).toBe(isReported);
    },
  );

  it("allow either outcome for a release that got no response", () => {
    const lost = { ...release(3, "a", 3), respondedAt: undefined, revision: undefined, response: undefined };
    const rejected = { kind: "refused", code: "locked", reason: "held", blockedBy: ["a-1"] } as const;

    const happened = historyOf([open(1, "a", 1), acquire(2, "a", 2), lost, acquire(4, "b", 4)]);
    const not = historyOf([
      open(1, "a", 1),
      acquire(2, "a", 2),
      lost,
      acquire(4, "b", 4, { response: rejected }),
    ]);

    expect(checkHistory(happened)).toStrictEqual([]);
    expect(checkHistory(not)).toStrictEqual([]);
  });

  it("report a holder still listed after its release, using both revisions and timestamps", () => {
    const history = historyOf([
      open(1, "a", 1),
      acquire(2, "a", 2),
      release(3, "a", 3),
      getLock(4, 3, ["a-1"]),
    ]);

    expect(rulesOf(history)).toStrictEqual([
      "I4-one-end",
      "L5-linearizability",
      "witness-claim",
      "witness-look",
    ]);
  });

  it("allow concurrent operations to take effect in either order", () => {
    const early = { ...getLock(4, 2, ["a-1"]), sentAt: 25 };

    const history = historyOf([open(1, "a", 1), acquire(2, "a", 2), release(3, "a", 3), early]);

    expect(checkHistory(history)).toStrictEqual([]);
  });

  it("do not treat adjacent lease intervals as overlapping", () => {
    const requested = { name: "lock", mode: "exclusive", permits: 1 } as const;
    const first: LeaseInterval = {
      client: "a",
      sessionId: "a",
      claimId: "a-1",
      requested,
      fence: 1,
      from: 0,
      to: 10,
    };
    const second: LeaseInterval = {
      client: "b",
      sessionId: "b",
      claimId: "b-1",
      requested,
      fence: 2,
      from: 10,
      to: Infinity,
    };

    expect(rulesOf(historyOf([], { leaseIntervals: [first, second] }))).toStrictEqual([]);
    expect(rulesOf(historyOf([], { leaseIntervals: [{ ...first, to: 11 }, second] }))).toStrictEqual([
      "I10-lease-validity",
    ]);
  });

  it("treat an older shared fencing token as stale after an exclusive access, but not after a shared one", () => {
    const use: Use = {
      client: "a",
      name: "lock",
      mode: "shared",
      fence: 5,
      at: 1,
      accepted: true,
      read: 0,
      wrote: 0,
    };
    const exclusive: Use = { ...use, mode: "exclusive", read: 0, wrote: 1 };

    expect(rulesOf(historyOf([], { uses: [use, { ...use, fence: 4 }] }))).toStrictEqual([]);
    expect(rulesOf(historyOf([], { uses: [exclusive, { ...use, fence: 4 }] }))).toStrictEqual(["I11-fenced"]);
  });

  it("report an abandoned session's late expiry only in a healthy cluster", () => {
    const abandoned = [{ sessionId: "a", at: 25 }];
    const bound = 25 + latestExpiryMs(6_000, 0.1);
    const shownAt = (sentAt: number): Operation => ({
      ...getLock(4, 2, ["a-1"]),
      sentAt,
      respondedAt: sentAt + 5,
    });
    const operations = [open(1, "a", 1), acquire(2, "a", 2)];

    expect(rulesOf(historyOf([...operations, shownAt(bound)], { abandoned }))).toStrictEqual([]);
    expect(rulesOf(historyOf([...operations, shownAt(bound + 1)], { abandoned }))).toStrictEqual([
      "L10-never-late",
    ]);
    const healthy = [{ from: 100, to: 200 }];
    expect(rulesOf(historyOf([...operations, shownAt(bound + 1)], { abandoned, healthy }))).toStrictEqual([]);
  });

  it("report an unpolled claim's late cancellation only in a healthy cluster", () => {
    const waiting = {
      ...getLock(4, 3, ["a-1"]),
      kind: "look-claim",
      claimId: "b-1",
      response: { kind: "waiting" },
    } as const;
    const unattended = [{ claimId: "b-1", at: 45, graceMs: 1_000 }];
    const bound = 45 + latestCancelMs(1_000, 0.1);
    const shownAt = (sentAt: number): Operation => ({ ...waiting, sentAt, respondedAt: sentAt + 5 });
    const operations = [open(1, "a", 1), acquire(2, "a", 2), open(3, "b", 3)];

    expect(rulesOf(historyOf([...operations, shownAt(bound)], { unattended }))).toStrictEqual([]);
    expect(rulesOf(historyOf([...operations, shownAt(bound + 1)], { unattended }))).toStrictEqual([
      "L11-never-unattended",
    ]);
    const healthy = [{ from: 100, to: 200 }];
    expect(rulesOf(historyOf([...operations, shownAt(bound + 1)], { unattended, healthy }))).toStrictEqual(
      [],
    );
  });

  it("print a finding with the operations involved and the operations around them", () => {
    const history = historyOf([open(1, "a", 1), acquire(2, "a", 2), acquire(4, "b", 4)]);

    const output = formatFindings(history, checkHistory(history));

    expect(output).toContain("L5-linearizability: lock: grant of b-1 between 40 and 45 cannot be linearized");
    expect(output).toContain(`> ${formatOperation(acquire(4, "b", 4))}`);
    expect(output).toContain(`  ${formatOperation(open(1, "a", 1))}`);
  });
});

describe("history checkers on multi-lock claims", () => {
  const also = [{ name: "other", mode: "exclusive", permits: 1 }] as const;

  it("check every resource of the claim", () => {
    const valid = [
      open(1, "a", 1),
      open(2, "b", 2),
      acquire(3, "a", 3, { also }),
      release(4, "a", 4),
      acquire(5, "b", 5, { requested: also[0] }),
    ];
    // The second resource of `a` is granted to `b` while `a` still holds it.
    const [first, second, third, , fifth] = valid as [Open, Open, Acquire, Release, Acquire];
    const { response } = third;
    const seen = {
      ...commonFields(6, "observer", 6),
      kind: "look-claim",
      claimId: "a-1",
      response,
    } as Operation;
    const broken = [first, second, third, fifth, seen];

    expect(checkHistory(historyOf(valid))).toEqual([]);
    expect(checkHistory(historyOf(broken)).map(({ rule }) => rule)).toContain("I1-exclusion");
  });

  it("infer nothing about one resource from a rejection caused by another resource", () => {
    const rejected = {
      kind: "refused",
      code: "locked",
      reason: "held",
      blockedBy: ["a-1"],
      name: "other",
    } as const;
    const of = (name: string): readonly Operation[] => [
      open(1, "a", 1),
      open(2, "b", 2),
      acquire(3, "a", 3, { requested: { name, mode: "exclusive", permits: 1 } }),
      acquire(4, "b", 4, { also, response: rejected }),
    ];

    expect(checkHistory(historyOf(of("other")))).toEqual([]);
    expect(checkHistory(historyOf(of("lock"))).map(({ rule }) => rule)).toContain("witness-refusal");
  });
});
