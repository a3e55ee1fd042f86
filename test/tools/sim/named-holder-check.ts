/**
 * Checks the rules for named holders after each entry (Guarantees §9). The check is based on the claims'
 * requests, not on the lock machine's owner index.
 */
import type { ResourceRequest } from "../../../src/core/locks/commands.ts";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import type { Claim, MachineState } from "../../../src/core/locks/records.ts";
import { Violation } from "./recorder.ts";

interface SessionIncarnation {
  readonly createdWallMs: number;
  readonly ttlMs: number;
}

export class NamedHolderCheck {
  readonly #lives = new Map<string, SessionIncarnation>();

  /** Checks the state after an entry. Must be called once per entry. */
  applied(state: MachineState, outcome: Outcome): void {
    this.#checkTtls(state);
    if (outcome.kind === "already-waiting" && isNamedHolderClaim(outcome.claim))
      throw new Violation(
        "names-side-by-side",
        `a process of a named holder was rejected because ${outcome.claim.id} is waiting`,
      );
    for (const { claim } of state.changes) {
      if (!isNamedHolderClaim(claim)) continue;
      checkCovered(state, claim);
      if (claim.state === "held") checkServed(state, claim);
      if (claim.end?.reason === "refused" && isAllFree(state, claim))
        throw new Violation("names-side-by-side", `${claim.id} was rejected although nothing blocks it`);
    }
  }

  #checkTtls(state: MachineState): void {
    for (const { id, createdWallMs, ttlMs } of state.sessions.values()) {
      if (!id.startsWith("as.")) continue;
      const before = this.#lives.get(id);
      if (before?.createdWallMs === createdWallMs && ttlMs < before.ttlMs)
        throw new Violation("names-ttl", `the TTL of ${id} dropped from ${before.ttlMs} ms to ${ttlMs} ms`);
      this.#lives.set(id, { createdWallMs, ttlMs });
    }
  }
}

function isNamedHolderClaim({ session }: Claim): boolean {
  return session.id.startsWith("as.");
}

/** Permits requested with an owner belong to a single process. */
function isShared({ requested, terms }: Claim): boolean {
  return terms.owner === undefined || requested.some(({ kind }) => kind === "lock");
}

function covers(hold: Claim, requested: readonly ResourceRequest[]): boolean {
  return requested.every((wanted) =>
    hold.requested.some((had) => {
      if (had.name !== wanted.name) return false;
      if (had.kind === "lock")
        return wanted.kind === "lock" && (had.mode === "exclusive" || had.mode === wanted.mode);
      if (wanted.kind === "lock" || had.permits < wanted.permits) return false;
      return wanted.isNumbered !== true || had.isNumbered === true;
    }),
  );
}

/** Checks that a named holder gets no new claim for resources that its older hold already covers. */
function checkCovered(state: MachineState, { id, requested, session, end, enqueuedRevision }: Claim): void {
  if (enqueuedRevision < state.revision || (end !== undefined && end.reason !== "refused")) return;
  // A rejection refers the process to the existing hold.
  if (end?.denial !== undefined) return;
  for (const hold of state.resources.get(requested[0]?.name ?? "")?.holders ?? []) {
    const isOlder = (hold.grant?.revision ?? Infinity) < state.revision;
    if (isOlder && hold.session.id === session.id && isShared(hold) && covers(hold, requested))
      throw new Violation(
        "names-have",
        `${id} requests resources that its named holder already holds through ${hold.id}`,
      );
  }
}

/** Checks that no claim keeps waiting for resources that its named holder has acquired. */
function checkServed(state: MachineState, hold: Claim): void {
  if (!isShared(hold)) return;
  for (const { name } of hold.requested)
    for (const waiting of state.resources.get(name)?.queue ?? [])
      if (waiting.session.id === hold.session.id && covers(hold, waiting.requested))
        throw new Violation(
          "names-have",
          `${waiting.id} waits for resources that its named holder already holds through ${hold.id}`,
        );
}

function isAllFree(state: MachineState, { requested }: Claim): boolean {
  return requested.every(({ name }) => {
    const resource = state.resources.get(name);
    return (
      resource === undefined || resource.holders.size + resource.queue.size + resource.barriers.size === 0
    );
  });
}
