/**
 * Generates random lock machine logs with a small sweep budget, low limits and many coinciding deadlines. A
 * log depends only on its seed and the machine's state. A seed therefore produces the same log until the
 * machine's behavior changes.
 */
import { createHasher, hashHex } from "../../../src/base/hash.ts";
import { jobOutcomes } from "../../../src/base/job-outcomes.ts";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { KeyChange, ResourceRequest } from "../../../src/core/locks/commands.ts";
import { type Claim, isKey, realmOf } from "../../../src/core/locks/records.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import type { Proposal } from "../../../src/server/node/contract.ts";
import {
  acksVersion,
  attemptsVersion,
  forgetClaimsVersion,
  forgetFreeFormVersion,
  jobKeysVersion,
  jobsVersion,
  killGoneVersion,
  latestVersion,
  minHoldVersion,
  namesVersion,
  notesVersion,
  onceVersion,
  raiseFenceVersion,
  revokeByFenceVersion,
  revokeVersion,
  severalVersion,
  sharesVersion,
  slotsVersion,
  staleRunsVersion,
  stepLeasesVersion,
  tokensVersion,
} from "../../support/versions.ts";
import { TestMachine } from "./test-machine.ts";

const entriesMax = 120;
const named = [`as.${"0".repeat(40)}`, `as.${"1".repeat(40)}`];
const names = ["a", "b", "c", "p", "q"];

/** Replays the log for the given seed. Returns one hash that covers the state after every entry. */
export function playRandomLog(seed: number, version: number): string {
  const log = new RandomLog(createPrng(seed, `log of version ${version}`), version);
  const hasher = createHasher();
  for (let i = 0; i < entriesMax; i++) {
    log.step();
    hasher.text(stateHash(log.machine.state));
  }
  return hashHex(hasher.digest());
}

export class RandomLog {
  readonly machine: TestMachine;
  readonly #random: Prng;
  readonly #version: number;
  readonly #sessions: readonly string[];
  readonly #claims: string[] = [];
  readonly #steps: string[] = [];
  /** The probability that a step advances time. Lower values make more deadlines expire together. */
  readonly #pace: number;
  readonly #ttlMs: number | undefined;

  constructor(random: Prng, version: number) {
    const { pick } = random;
    this.#random = random;
    this.#version = version;
    this.#pace = pick([0.03, 0.1, 0.1, 0.4]);
    this.#ttlMs = pick([undefined, 2_000, 3_000]);
    this.#sessions = ["s0", "s1", "s2", "s3", "s4", ...(version >= namesVersion ? named : [])];
    const claims = pick([6, 12, 1_000]);
    this.machine = new TestMachine({
      electionTimeoutMaxMs: pick([30, 250, 500]),
      lockDelayMs: pick([0, 500]),
      sessions: pick([4, 6, 1_000]),
      claims,
      claimsPerSession: Math.min(claims, pick([3, 5, 1_000])),
      waitersPerName: pick([1, 3, 1_000]),
      rememberedClaims: pick([0, 10, 1_000]),
      rememberedClaimsPerSession: pick([0, 2, 1_000]),
      tombstones: pick([1, 3, 1_000]),
      tombstoneMs: pick([100, 5_000, 1_000_000]),
      semaphores: 2,
      sweepBudget: pick([1, 1, 1, 2, 3, 5]),
    });
    this.machine.checksEach = false;
    if (version > 1) this.machine.do({ kind: "raise-version", version });
    for (const id of this.#sessions) this.machine.do(this.#open(id));
  }

  step(): void {
    const { machine } = this;
    const random = this.#random;
    if (random.chance(this.#pace)) machine.time += random.pick([0, 100, 500, 1_000, 2_000, 3_000, 6_000]);
    const isQuiet = machine.state.sessions.size < 3 && random.chance(0.5);
    if (isQuiet) machine.do(this.#open(random.pick(this.#sessions)));
    else if (random.chance(0.04)) machine.startTerm();
    else machine.do(this.#command());
  }

  #command(): Proposal {
    const { pick, between, chance } = this.#random;
    const { state } = this.machine;
    const version = this.#version;
    const what = between(0, 99);
    if (what < 40) return this.#acquire();
    if (version >= stepLeasesVersion && chance(0.25)) return this.#stepCommand();
    if (version >= raiseFenceVersion && chance(0.02))
      return { kind: "raise-fence", fence: state.fence + between(-5, 5) };
    if (version >= notesVersion && chance(0.15)) return this.#writeNote();
    if (version >= attemptsVersion && chance(0.25)) return this.#attemptCommand();
    if (version >= jobsVersion && chance(0.25)) return this.#jobCommand();
    if (version >= revokeByFenceVersion && chance(0.06)) return this.#commandByFence();
    if (version >= forgetClaimsVersion && chance(0.05))
      return {
        kind: "forget-claims",
        count: between(0, 3),
        ...(version >= forgetFreeFormVersion && { freeFormCount: between(0, 3) }),
      };
    if (what < 50) return { kind: "release", ...this.#pickClaim() };
    if (what < 54) return { kind: "shrink", ...this.#pickClaim(), permits: between(1, 2) };
    if (what < 59) {
      const { claimId } = this.#pickClaim();
      return {
        kind: "cancel",
        claimId,
        fence: chance(0.3) ? state.claims.get(claimId)?.grant?.fence : undefined,
      };
    }
    if (what < 69)
      return { kind: "keep-alive", items: [this.#renewal(), this.#renewal()].slice(0, between(1, 2)) };
    if (what < 76) return this.#open(this.#session());
    if (what < 79) return { kind: "close-session", sessionId: this.#session() };
    if (what < 82) {
      const kind = version >= killGoneVersion && chance(0.4) ? "kill-gone-session" : "kill-session";
      return { kind, sessionRef: refOf(this.#session()), note: "" };
    }
    if (what < 86 && version >= revokeVersion) {
      const { claimId } = this.#pickClaim();
      return { kind: "revoke", claimId, inMs: pick([0, 200, 1_000]), note: "", isGone: chance(0.3) };
    }
    if (what < 89) return { kind: "set-semaphore", name: pick(["p", "q", "a"]), capacity: between(0, 4) };
    if (what < 90) return { kind: "delete-semaphore", name: pick(["p", "q", "a"]) };
    if (what < 91)
      return { kind: "set-settings", changes: [[pick(["sweepBudget", "sessions"]), between(1, 6)]] };
    if (what < 93 && version >= tokensVersion) return this.#setToken();
    if (what < 97 && version >= tokensVersion) return this.#changeKeys();
    return { kind: "advance-time" };
  }

  /** Builds a note command, usually from a claim that holds its lock exclusively. */
  #writeNote(): Proposal {
    const { pick, chance } = this.#random;
    const { claims, revision } = this.machine.state;
    const holds = this.#claims.filter((id) => claims.get(id)?.resources[0]?.mode === "exclusive");
    const claimId = holds.length > 0 && chance(0.8) ? pick(holds) : undefined;
    const of =
      claimId === undefined
        ? this.#pickClaim()
        : { claimId, sessionId: claims.get(claimId)?.session.id ?? "" };
    const text = pick(["", "x", "a longer note"]);
    const seen = pick([undefined, revision, revision - 3]);
    const name = pick([undefined, undefined, ...names]);
    if (this.#version < onceVersion) return { kind: "write-note", ...of, name, text, seen };
    if (chance(0.1))
      return { kind: "remove-notes", notes: [...this.machine.state.notes.values()].slice(0, 2) };
    const fields = {
      ...of,
      name,
      text,
      isKey: text !== "" && chance(0.5),
      bytesMax: pick([undefined, 600, 13_000]),
    };
    if (text !== "" && chance(0.4)) return { kind: "reserve-note", ...fields };
    return { kind: "write-note", ...fields, seen, replaces: pick([undefined, undefined, "x"]) };
  }

  /** Opens a step lease under one of the newest claims, or renews, closes or kills one. */
  #stepCommand(): Proposal {
    const { pick, between } = this.#random;
    const what = between(0, 9);
    if (what < 4 || this.#steps.length === 0) {
      const id = `t${this.#steps.length}`;
      const holds = this.#claims.filter(
        (claimId) => this.machine.state.claims.get(claimId)?.grant !== undefined,
      );
      const claimId = pick(holds.length === 0 ? ["none"] : holds.slice(-4));
      const sessionId = this.machine.state.claims.get(claimId)?.session.id ?? "none";
      this.#steps.push(id);
      return { ...this.#open(id), stepOf: { sessionId, claimId } } as Proposal;
    }
    const sessionId = pick(this.#steps.slice(-3));
    if (what < 7) return { kind: "keep-alive", items: [{ sessionId, seen: 0 }] };
    if (what < 9) return { kind: "close-session", sessionId };
    return {
      kind: pick(["kill-session", "kill-gone-session"] as const),
      sessionRef: refOf(sessionId),
      note: "",
    };
  }

  #commandByFence(): Proposal {
    const { pick, chance } = this.#random;
    const { barriers, fence: latest } = this.machine.state;
    const fence = pick([latest, ...barriers.keys()]);
    if (chance(0.8)) return { kind: "end-hand-back", name: pick(names), fence, note: "" };
    return { kind: "revoke", claimId: this.#pickClaim().claimId, inMs: 0, note: "", isGone: false, fence };
  }

  #attemptCommand(): Proposal {
    const { pick, chance, between } = this.#random;
    const ids = { ...this.#pickClaim(), attemptId: pick(["x", "y", "z"]) };
    const hasMarker = this.#version >= jobKeysVersion && chance(0.4);
    const isKey = hasMarker && chance(0.5);
    const marker = hasMarker
      ? { text: isKey ? pick(["k", "x"]) : `${between(1, 3)}`, isKey, bytesMax: pick([undefined, 600]) }
      : undefined;
    if (hasMarker && chance(0.5))
      return { kind: "report-job", ...ids, report: { outcome: "succeeded" }, marker };
    if (chance(0.3))
      return {
        kind: "report-job",
        ...ids,
        report: { outcome: pick(jobOutcomes), error: pick([undefined, "why"]) },
      };
    if (chance(0.2))
      return { kind: "write-note", ...ids, name: undefined, text: "k", seen: undefined, isKey: true };
    const wallMs = between(1, 4);
    const schedule = {
      expression: "* * * * *",
      timeZone: pick(["UTC", "Asia/Tokyo"]),
      wallMs,
      nextWallMs: wallMs + 1,
      isZoneDefaulted: chance(0.3),
      isRerun: chance(0.2),
      noteBytesMax: undefined,
    };
    return {
      kind: "start-attempt",
      ...ids,
      isStep: chance(0.6),
      name: undefined,
      jobsMax: 2,
      leaseRef: chance(0.6) ? this.machine.state.sessions.get(this.#session())?.ref : undefined,
      ...(chance(0.3)
        ? { key: `${wallMs}`, overdueAfterMs: 1_000, schedule }
        : {
            key: pick([undefined, "k"]),
            overdueAfterMs: pick([undefined, 9_000]),
            schedule: undefined,
            marker,
          }),
    };
  }

  #jobCommand(): Proposal {
    const { pick, between } = this.#random;
    const claim = this.#pickClaim();
    const what = between(0, 9);
    if (what < 4) return { kind: "start-job", ...claim, overdueAfterMs: pick([1_000, 9_000]), jobsMax: 2 };
    if (what < 5) return { kind: "remove-job", name: pick(names) };
    const report = {
      outcome: pick(jobOutcomes),
      exitCode: pick([undefined, 3]),
      key: pick([undefined, "k"]),
    };
    return { kind: what < 7 ? "report-job" : "release", ...claim, report };
  }

  /** Picks a session, usually a live one. */
  #session(): string {
    const { pick, chance } = this.#random;
    const live = this.#sessions.filter((id) => this.machine.state.sessions.has(id));
    return live.length > 0 && chance(0.9) ? pick(live) : pick(this.#sessions);
  }

  /** Picks one of the newest claims, usually paired with the session that owns it. */
  #pickClaim(): { readonly claimId: string; readonly sessionId: string } {
    const { pick, chance } = this.#random;
    const claimId = this.#claims.length === 0 ? "none" : pick(this.#claims.slice(-10));
    const own = this.machine.state.claims.get(claimId)?.session.id;
    return { claimId, sessionId: own !== undefined && chance(0.9) ? own : this.#session() };
  }

  #renewal(): { readonly sessionId: string; readonly seen: number } {
    const sessionId = this.#session();
    const seen = this.#random.chance(0.6) ? this.machine.state.sessions.get(sessionId)?.lastRenewal : 0;
    return { sessionId, seen: seen ?? 0 };
  }

  #open(sessionId: string): Proposal {
    const { pick, chance } = this.#random;
    const [token] = this.machine.state.tokens.values();
    const isOfToken = token !== undefined && this.#version >= sharesVersion && chance(0.5);
    return {
      kind: "open-session",
      sessionId,
      sessionRef: refOf(sessionId),
      ttlMs: this.#ttlMs ?? pick([1, 2_000, 3_000, 10_000]),
      lockDelayMs: pick([undefined, 0, 700]),
      label: sessionId,
      metadata: [],
      realm: isOfToken ? realmOf(token) : undefined,
    };
  }

  #acquire(): Proposal {
    const { pick, between, chance } = this.#random;
    const version = this.#version;
    const sessionId = this.#session();
    const isNew = chance(0.9);
    const fresh = `${chance(0.4) ? refOf(sessionId) : "c"}_${this.#claims.length + 1}`;
    const claimId = isNew ? fresh : this.#pickClaim().claimId;
    const beside = version >= severalVersion && chance(0.25) ? this.#pickClaim().claimId : undefined;
    this.#claims.push(claimId);
    const count = version >= severalVersion && chance(0.4) ? between(1, 3) : 1;
    const isNumbered = version >= slotsVersion && chance(0.3);
    const requested = new Set(Array.from({ length: count }, () => pick(names)));
    return {
      kind: "acquire",
      sessionId,
      claimId,
      resources: [...requested].map((name) => this.#request(name, isNumbered)),
      waitMs: pick([0, 500, 1_000, 3_000, 10_000, 20_000]),
      lockDelayMs: pick([undefined, undefined, 0, 300]),
      maxHoldMs: pick([undefined, undefined, 300, 1_000, 1_900]),
      minHoldMs: version >= minHoldVersion ? pick([undefined, undefined, undefined, 800]) : undefined,
      beside,
      latest: version >= latestVersion ? pick([undefined, undefined, undefined, "l"]) : undefined,
      latestNumber: version >= notesVersion ? pick([undefined, 1, 2]) : undefined,
      owner: pick([undefined, undefined, "x", "y"]),
      metadata: [],
      cancelOnDisconnect: true,
      ...(version >= jobsVersion && chance(0.3) && { isStandby: true }),
      ...(version >= staleRunsVersion &&
        chance(0.15) && { latest: "schedule", latestNumber: between(1, 4), isScheduled: true }),
      ...(version >= acksVersion &&
        chance(0.5) && { acks: [1, 2, 3, 4].map(() => between(1, this.#claims.length)) }),
    };
  }

  #request(name: string, isNumbered: boolean): ResourceRequest {
    const { pick, between } = this.#random;
    if (name !== "p" && name !== "q")
      return { kind: "lock", name, mode: pick(["exclusive", "exclusive", "shared"]) };
    const capacity = name === "q" ? 3 : undefined;
    return { kind: "semaphore", name, permits: between(1, 3), capacity, ...(isNumbered && { isNumbered }) };
  }

  #setToken(): Proposal {
    const { pick } = this.#random;
    const isLimited = this.#version >= sharesVersion;
    return {
      kind: "set-token",
      name: "t",
      hash: "t".padEnd(64, "0"),
      isNewSecret: false,
      grants: [["*", "acquire"]],
      expiresWallMs: undefined,
      ...(isLimited && { sessionsMax: pick([undefined, 2]), claimsMax: pick([undefined, 2, 3]) }),
    };
  }

  #changeKeys(): Proposal {
    const { pick, between } = this.#random;
    const chosen = new Set(Array.from({ length: between(1, 3) }, () => pick(["a", "b", "c"])));
    return { kind: "change-keys", keys: [...chosen].map((name) => this.#keyChangeOf(name)) };
  }

  #keyChangeOf(name: string): KeyChange {
    const { pick } = this.#random;
    const lock = this.machine.state.resources.get(name);
    const holder: Claim | undefined = lock?.holders.first();
    const effect =
      holder !== undefined && isKey(holder) ? pick(["same", "freed", "changed", "new"] as const) : "new";
    const leaseMs = pick([undefined, 300, 1_000, 3_000]);
    return { name, seen: lock?.revision ?? 0, effect, value: [["v", "1"]], leaseMs };
  }
}

function refOf(sessionId: string): string {
  return sessionId.startsWith("as.") ? sessionId.slice(3, 19) : `${sessionId}ref`.padEnd(16, "0");
}
