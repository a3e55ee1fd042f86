/**
 * Tests joint-consensus quorums against a brute-force implementation, and tests configuration encoding
 * (Raft §4.3; M3).
 */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  addressOf,
  createConfiguration,
  decodeConfiguration,
  encodeConfiguration,
  isQuorum,
  isReplica,
  isVoter,
  isVoterToStay,
  jointOf,
  learnersOf,
  noMembers,
  quorumReached,
  replicasWithout,
  votersMax,
  votersWithout,
  withTargetVoters,
} from "../../../src/core/raft/configuration.ts";
import type { Configuration } from "../../../src/core/raft/types.ts";
import { membersMax } from "../../../src/server/config/schema.ts";
import { check } from "../../support/prop.ts";

const members = ["a@1", "b@1", "c@1", "d@1", "e@1", "f@1", "g@1"];
const half = fc.uniqueArray(fc.constantFrom(...members), { minLength: 1, maxLength: 5 });
const configuration: fc.Arbitrary<Configuration> = fc
  .tuple(half, half, fc.constantFrom("rest", "target", "joint"))
  .map(([voters, others, kind]) => {
    const rest = createConfiguration(voters);
    return kind === "rest"
      ? rest
      : kind === "target"
        ? withTargetVoters(rest, others)
        : jointOf(rest, others);
  });

/** Yields every subset of `all`. */
function* subsets<T>(all: readonly T[]): Generator<readonly T[]> {
  for (let set = 0; set < 1 << all.length; set++) yield all.filter((_, i) => (set >> i) & 1);
}

function isMajority(half: readonly string[], set: readonly string[]): boolean {
  return half.filter((voter) => set.includes(voter)).length > half.length / 2;
}

describe("a quorum", () => {
  it("is any set that contains a majority of both halves of the configuration, and no other set", () => {
    const property = fc.property(configuration, (one) => {
      for (const set of subsets(members)) {
        const isNew = isMajority(one.voters, set);
        const isOld = one.outgoing.length === 0 || isMajority(one.outgoing, set);
        expect(isQuorum(one, (member) => set.includes(member))).toBe(isNew && isOld);
      }
    });
    check(property);
  });

  it("has reached the value that quorumReached returns, and no quorum has reached a higher one", () => {
    const numbers = fc.array(fc.nat(5), { minLength: members.length, maxLength: members.length });
    const property = fc.property(configuration, numbers, (one, reachedBy) => {
      const reached = (member: string): number => reachedBy[members.indexOf(member)] as number;
      const quorums = [...subsets(members)].filter((set) => isQuorum(one, (member) => set.includes(member)));
      const least = quorums.map((set) =>
        Math.min(...set.filter((voter) => isVoter(one, voter)).map(reached)),
      );
      expect(quorumReached(one, reached)).toBe(Math.max(...least));
    });
    check(property);
  });

  it("of a joint configuration intersects every quorum of the old and the new configuration", () => {
    const quorumsOf = (one: Configuration): readonly (readonly string[])[] =>
      [...subsets(members)].filter((set) => isQuorum(one, (member) => set.includes(member)));
    const property = fc.property(half, half, (old, next) => {
      const before = createConfiguration(old);
      const outer = [...quorumsOf(before), ...quorumsOf(createConfiguration(next))];
      const inner = quorumsOf(jointOf(before, next));
      for (const set of inner)
        for (const other of outer) expect(set.some((member) => other.includes(member))).toBe(true);
    });
    check(property, 10);
  });

  it("does not exist in a configuration without voters", () => {
    expect(isQuorum(noMembers, () => true)).toBe(false);
    expect(quorumReached(noMembers, () => 7)).toBe(Number.NEGATIVE_INFINITY);
  });
});

it("a configuration accepts the maximum cluster size and rejects anything larger", () => {
  const named = (count: number): readonly string[] => Array.from({ length: count }, (_, i) => `n${i}@1`);
  expect(createConfiguration(named(membersMax)).voters.length).toBe(membersMax);
  expect(() => createConfiguration(named(membersMax + 1))).toThrowErrorMatchingInlineSnapshot(
    `[InvariantError: a configuration must be valid {"error":"too many voters: 16"}]`,
  );
});

describe("member roles", () => {
  it("vote requests go to the other voters, and replication goes to the other voters and learners, without duplicates", () => {
    check(
      fc.property(configuration, (one) => {
        const self = "a@1";
        const voters = members.filter((member) => member !== self && isVoter(one, member));
        expect(votersWithout(one, self)).toStrictEqual(voters);
        const named = members.filter((member) => member !== self && isReplica(one, member));
        expect([...replicasWithout(one, self)].sort()).toStrictEqual(named);
        expect(learnersOf(one)).toStrictEqual(members.filter((m) => isReplica(one, m) && !isVoter(one, m)));
      }),
    );
  });

  it("only voters in both halves of a joint configuration are eligible for leadership transfer", () => {
    const joint = jointOf(createConfiguration(["a@1", "b@1", "c@1"]), ["b@1", "c@1", "d@1"]);
    expect(members.filter((member) => isVoterToStay(joint, member))).toStrictEqual(["b@1", "c@1"]);
    const withTarget = withTargetVoters(createConfiguration(["a@1", "b@1"]), ["b@1", "d@1"]);
    expect(members.filter((member) => isVoterToStay(withTarget, member))).toStrictEqual(["a@1", "b@1"]);
  });
});

describe("configuration encoding", () => {
  it("round-trips", () => {
    check(
      fc.property(configuration, (one) => {
        expect(decodeConfiguration(encodeConfiguration(one))).toStrictEqual(one);
      }),
    );
  });

  it("stores addresses only for members, ordered by ID", () => {
    const [a, b] = [addressFor("a"), addressFor("b")];
    const one = createConfiguration(["b@1", "a@1"], { "c@1": addressFor("c"), "b@1": b, "a@1": a });

    expect(one.addresses).toStrictEqual({ "a@1": a, "b@1": b });
    expect(decodeConfiguration(encodeConfiguration(one))).toStrictEqual(one);
    expect(addressOf(one, "b@1")).toStrictEqual(b);
    expect(addressOf(one, "toString")).toBeUndefined();
    expect("addresses" in createConfiguration(["a@1"], { "c@1": addressFor("c") })).toBe(false);
  });

  const addressFor = (host: string) => ({ peer: `${host}:1`, http: `${host}:2` });
  const named = { voters: ["a@1"], outgoing: [], wished: [] };
  const bad: readonly (readonly [string, unknown])[] = [
    ["null", null],
    ["an empty voter list", { voters: [], outgoing: [], wished: [] }],
    ["a missing list", { voters: ["a@1"], outgoing: [] }],
    ["a member ID that is not a string", { voters: ["a@1", 7], outgoing: [], wished: [] }],
    ["an empty member ID", { voters: [""], outgoing: [], wished: [] }],
    ["a duplicate member", { voters: ["a@1", "a@1"], outgoing: [], wished: [] }],
    ["an address for a non-member", { ...named, addresses: { "b@1": { peer: "h:1", http: "h:2" } } }],
    ["an incomplete address", { ...named, addresses: { "a@1": { peer: "h:1" } } }],
    ["an address that is a number", { ...named, addresses: { "a@1": { peer: "h:1", http: 2 } } }],
    [
      "an address that is too long",
      { ...named, addresses: { "a@1": { peer: "h:1", http: "h".repeat(301) } } },
    ],
    ["addresses given as an array", { ...named, addresses: [] }],
    ["unsorted members", { voters: ["b@1", "a@1"], outgoing: [], wished: [] }],
    [
      "a target configuration inside a joint configuration",
      { voters: ["a@1"], outgoing: ["b@1"], wished: ["c@1"] },
    ],
    [
      "too many voters",
      { voters: Array.from({ length: votersMax + 1 }, (_, i) => `n${i}`), outgoing: [], wished: [] },
    ],
  ];
  it.each(bad)("rejects %s", (_, value) => {
    expect(() => decodeConfiguration(new TextEncoder().encode(JSON.stringify(value)))).toThrow();
  });

  it("rejects invalid JSON and invalid UTF-8", () => {
    expect(() => decodeConfiguration(new TextEncoder().encode("{"))).toThrow();
    expect(() => decodeConfiguration(Uint8Array.of(0xff, 0xfe))).toThrow();
  });
});
