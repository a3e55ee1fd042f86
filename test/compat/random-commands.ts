/**
 * Generates random commands from a release's own `Command` type. They cover the commands and fields that the
 * release's histories omit. Values come from small pools, chosen by field name. Commands therefore often
 * refer to the same sessions, claims and locks.
 */
import type { Prng } from "../../src/base/prng.ts";
import type { Command } from "../../src/core/locks/commands.ts";
import { type Claim, type MachineState, realmOf } from "../../src/core/locks/records.ts";
import type { Schema, Variant } from "./schema.ts";

const sessionIds = ["s0", "s1", "s2", "s3", `as.${"0".repeat(40)}`];
/** The recorder issues the bootstrap and version commands itself. */
const excluded = ["found", "raise-version"];
const frequent = ["acquire", "acquire", "acquire", "acquire", "acquire", "open-session", "keep-alive"];

/**
 * The generated command may be invalid (for example, it may list a lock twice), in which case the release's
 * decoder rejects it.
 */
export function randomCommand(commands: Schema, state: MachineState, random: Prng): Command {
  const tags = commands.flatMap((variant) => (variant.kind === "object" ? (variant.tag ?? []) : []));
  // A progress note or a job's run needs two commands from one holder, and holds are rare.
  const holderTags = recentHold(state) && random.chance(0.5) ? tags.filter(needsHold) : [];
  const others = [...tags.filter((each) => !excluded.includes(each)), ...frequent, ...frequent];
  const tag = random.pick(holderTags.length > 0 ? holderTags : others);
  const pools = poolsFor(tag, state, random);

  const valueOf = (schema: Schema, field: string): unknown => {
    const variant: Variant = random.pick(schema);
    switch (variant.kind) {
      case "undefined":
        return undefined;
      case "literal":
        return variant.value;
      case "number":
        return random.pick(pools[field] ?? (field.endsWith("Ms") ? [0, 300, 2_000, 9_000] : [1, 2, 3]));
      case "string":
        return random.pick(pools[field] ?? [`${field}-1`, `${field}-2`]);
      case "list":
        return Array.from({ length: random.pick([1, 1, 2]) }, () => valueOf(variant.item, field));
      case "tuple":
        return variant.items.map((item) => valueOf(item, field));
      case "object":
        return Object.fromEntries([
          ...(variant.tag === undefined ? [] : [["kind", variant.tag]]),
          ...variant.fields.map(([name, each]) => [name, valueOf(each, name)]),
        ]);
      default:
        throw new Error(`No random value for ${field}, which is of type ${variant.kind}.`);
    }
  };

  const chosen = commands.filter((variant) => variant.kind === "object" && variant.tag === tag);
  return valueOf(chosen, tag) as Command;
}

function needsHold(tag: string): boolean {
  return tag.endsWith("-note") || ["start-job", "start-attempt", "report-job"].includes(tag);
}

function refOf(sessionId: string): string {
  return `${sessionId}-ref`.padEnd(16, "0").slice(0, 16);
}

/** A claim's ID has the index of the entry that created it. Only the second form can be acknowledged. */
function claimIdsAt(index: number, sessionId: string): readonly string[] {
  return [`r${index}`, `${refOf(sessionId)}_${index}`];
}

function recentIndexes({ revision }: MachineState): readonly number[] {
  return Array.from({ length: Math.min(25, revision) }, (_, age) => revision - age);
}

function recentClaims(state: MachineState): readonly Claim[] {
  const ids = recentIndexes(state).flatMap((index) => sessionIds.flatMap((id) => claimIdsAt(index, id)));
  return [...new Set(ids)].flatMap((id) => state.claims.get(id) ?? []);
}

function recentHold(state: MachineState): Claim | undefined {
  return recentClaims(state).find((claim) => claim.state === "held");
}

function poolsFor(
  tag: string,
  state: MachineState,
  { pick, chance }: Prng,
): Readonly<Record<string, readonly unknown[]>> {
  const claims = recentClaims(state);
  const hold = needsHold(tag) ? recentHold(state) : undefined;
  const claim = hold ?? (claims.length > 0 ? pick(claims) : undefined);
  const isAboutClaim = claim !== undefined && tag !== "open-session" && chance(tag === "acquire" ? 0.3 : 0.9);
  const sessionId = isAboutClaim ? claim.session.id : pick(sessionIds);
  const session = state.sessions.get(sessionId);
  const names = tag.endsWith("-token") ? ["few", "many"] : ["l0", "l1", "l2", "p", "q"];
  const name = hold?.requested[0]?.name ?? pick(names);
  // The first release has no tokens.
  const realms = Array.from(state.tokens?.values() ?? [], realmOf);
  return {
    wallMs: [1_700_000_000_000 + state.now],
    nextWallMs: [1_700_000_060_000 + state.now],
    attemptId: [`attempt-of-${claim?.id}`],
    sessionId: [sessionId],
    sessionRef: [refOf(sessionId)],
    createdWallMs: [session?.createdWallMs ?? 0],
    claimId: tag === "acquire" ? claimIdsAt(state.revision + 1, sessionId) : [claim?.id ?? "none"],
    acks: recentIndexes(state),
    beside: [claim?.id ?? "none"],
    fence: [claim?.grant?.fence ?? 0],
    name: [name, name, name, pick(names)],
    seen: [
      0,
      tag === "change-keys" ? (state.resources.get(name)?.revision ?? 0) : (session?.lastRenewal ?? 0),
    ],
    ttlMs: [3_000, 10_000],
    bytesMax: [1_000_000],
    hash: ["a".repeat(64), "b".repeat(64)],
    realm: realms.length > 0 ? realms : [undefined],
    ...(tag === "write-note" && { seen: [state.revision] }),
  };
}
