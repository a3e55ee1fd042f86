import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { Identity } from "../../../src/base/identity.ts";
import {
  type BootstrapDecision,
  bootstrapDigest,
  clusterIdOf,
  decideBootstrap,
  decideJoining,
  type MemberAddress,
} from "../../../src/server/transport/bootstrap-decision.ts";
import { checkHello } from "../../../src/server/transport/checks.ts";
import type { Hello } from "../../../src/server/transport/hello.ts";
import { scaled } from "../../support/scale.ts";
import {
  bootstrappedIdentity,
  clusterIdA,
  helloOf as helloFrom,
  incarnationOf,
  joiningIdentity,
  newIdentity,
  rosterOf,
} from "./net.ts";

const three = ["n1", "n2", "n3"];
const members: MemberAddress[] = three.map((id, i) => ({ id, host: "10.0.0.1", port: 7410 + i }));
const digest = bootstrapDigest({ clusterName: "test", members });

const helloOf = (identity: Identity, more: Partial<Hello> = {}): Hello =>
  helloFrom(identity, { digest, ...more });

/** Returns what the new node n1 decides after receiving these HELLOs. */
function decide(...hellos: Hello[]): BootstrapDecision {
  return decideBootstrap({ identity: newIdentity("n1"), digest, founders: three, hellos });
}

const n2 = helloOf(newIdentity("n2"));
const n3 = helloOf(newIdentity("n3"));

describe("cluster bootstrap", () => {
  it("waits for all initial members and reports the missing ones", () => {
    expect(decide()).toEqual({ kind: "waiting", missing: ["n2", "n3"], ambiguous: [] });
    expect(decide(n3)).toEqual({ kind: "waiting", missing: ["n2"], ambiguous: [] });
    expect(decide(n3, n3, helloOf(newIdentity("n9")))).toMatchObject({ kind: "waiting", missing: ["n2"] });
  });

  it("proceeds when all members are present, and each derives the same cluster ID", () => {
    const roster = rosterOf(three);
    const expected = {
      kind: "found",
      foundation: { clusterId: clusterIdOf(digest, roster), roster, since: 0 },
    };

    const decisions = three.map((name) =>
      decideBootstrap({
        identity: newIdentity(name),
        digest,
        founders: [...three].reverse(),
        hellos: three.filter((other) => other !== name).map((other) => helloOf(newIdentity(other))),
      }),
    );

    expect(decisions).toEqual([expected, expected, expected]);
  });

  it("proceeds immediately for a single member", () => {
    const decision = decideBootstrap({ identity: newIdentity("n1"), digest, founders: ["n1"], hellos: [] });

    expect(decision).toMatchObject({ kind: "found", foundation: { roster: rosterOf(["n1"]) } });
  });

  it("ignores a node with a different cluster file", () => {
    expect(decide(n2, { ...n3, digest: "0".repeat(64) })).toMatchObject({ kind: "waiting", missing: ["n3"] });
  });

  it("waits while two new nodes claim the same name", () => {
    const second = helloOf(newIdentity("n2", "b"));

    expect(decide(n2, second, n3)).toEqual({ kind: "waiting", missing: [], ambiguous: ["n2"] });
    expect(decide(n2, n2, n3)).toMatchObject({ kind: "found" });
  });
});

describe("a new node that connects to a bootstrapped member", () => {
  const foundedN2 = helloOf(bootstrappedIdentity("n2", three));

  it("adopts the cluster if its own incarnation is an initial member, as after a crash mid-bootstrap", () => {
    const expected = {
      kind: "adopt",
      foundation: { clusterId: clusterIdA, roster: rosterOf(three), since: 0 },
    };

    expect(decide(foundedN2)).toEqual(expected);
    expect(decide(n3, foundedN2)).toEqual(expected);
    expect(decide({ ...foundedN2, digest: "0".repeat(64) })).toEqual(expected);
  });

  it("is rejected if it was wiped", () => {
    const wiped = newIdentity("n1", "f");

    const decision = decideBootstrap({ identity: wiped, digest, founders: three, hellos: [foundedN2, n3] });

    expect(decision).toMatchObject({ kind: "refuse", rejection: { code: "reinitialised", exitCode: 78 } });
  });

  it("is rejected if it was never a member", () => {
    const foreign = helloOf({ ...bootstrappedIdentity("n2", ["n2", "n3"]) });

    expect(decide(foreign, n3)).toMatchObject({ kind: "refuse", rejection: { code: "not-a-member" } });
  });

  it("is rejected if it connects to members of two different clusters", () => {
    const other = helloOf({ ...bootstrappedIdentity("n3", three), clusterId: "d".repeat(32) });

    expect(decide(foundedN2, other)).toMatchObject({ kind: "refuse", rejection: { code: "wrong-cluster" } });
  });
});

describe("bootstrap after disk loss", () => {
  const wiped = (name: string): Hello => helloOf(newIdentity(name, "f"));
  const decideWiped = (name: string, ...hellos: Hello[]): BootstrapDecision =>
    decideBootstrap({ identity: newIdentity(name, "f"), digest, founders: three, hellos });

  it("a wiped node waits while alone, and a surviving member rejects it", () => {
    const alone = decideWiped("n3");
    const beside = checkHello(wiped("n3"), {
      identity: bootstrappedIdentity("n1", three),
      known: undefined,
      digest,
      version: 1,
      otherBoot: "none",
      stepFloor: 0,
    });

    expect(alone).toMatchObject({ kind: "waiting", missing: ["n1", "n2"] });
    expect(beside).toMatchObject({ kind: "refuse", rejection: { code: "reinitialised" } });
  });

  it("a wiped majority waits for the surviving member and is rejected instead of forming a cluster", () => {
    const last = helloOf(bootstrappedIdentity("n1", three));

    expect(decideWiped("n2", wiped("n3"))).toMatchObject({ kind: "waiting", missing: ["n1"] });
    expect(decideWiped("n2", wiped("n3"), last)).toMatchObject({ kind: "refuse" });
  });

  it("wiping all members yields a cluster with a new ID", () => {
    const decision = decideWiped("n1", wiped("n2"), wiped("n3"));

    expect(decision).toMatchObject({ kind: "found", foundation: { roster: rosterOf(three, "f") } });
    if (decision.kind !== "found") throw new Error(decision.kind);
    expect(decision.foundation.clusterId).not.toBe(clusterIdOf(digest, rosterOf(three)));
  });
});

describe("the bootstrap digest", () => {
  it("ignores member order but changes if any other input changes", () => {
    const of = (more: object): string => bootstrapDigest({ clusterName: "test", members, ...more });
    const moved = members.map((member, i) => (i === 0 ? { ...member, port: 9999 } : member));
    const all = [
      of({}),
      of({ clusterName: "other" }),
      of({ members: moved }),
      of({ members: members.slice(1) }),
    ];

    expect(of({ members: [...members].reverse() })).toBe(digest);
    expect(new Set(all).size).toBe(all.length);
    expect(all.every((value) => /^[0-9a-f]{64}$/.test(value))).toBe(true);
  });

  it("yields a different cluster ID for every set of incarnations", () => {
    const incarnations = fc.stringMatching(/^[0-9a-f]{32}$/);
    const rosters = fc.dictionary(fc.constantFrom(...three), incarnations, { minKeys: 1 });
    fc.assert(
      fc.property(rosters, rosters, (a, b) => {
        const same = three.every((name) => a[name] === b[name]);
        expect(clusterIdOf(digest, a) === clusterIdOf(digest, b)).toBe(same);
      }),
      { numRuns: scaled(500, 100) },
    );
  });
});

describe("a joining node", () => {
  const knowing = (name: string, index: number, ...names: readonly string[]): Hello =>
    helloOf(bootstrappedIdentity(name, three), {
      known: {
        index,
        members: names.map((each) => ({ id: `${each}@${incarnationOf(each)}`, peer: undefined })),
      },
    });
  const waiting = { kind: "waiting", members: ["n1", "n2"] };

  it("uses the newest configuration that peers report, and does not join if its addition was reverted", () => {
    const stale = knowing("n2", 10, "n1", "n2", "n3", "n4");
    const named = knowing("n1", 14, "n1", "n2", "n3", "n4");

    expect(decideJoining(joiningIdentity("n4", "a"), [stale, knowing("n1", 12, "n1", "n2", "n3")])).toEqual(
      waiting,
    );
    expect(decideJoining(joiningIdentity("n4", "a"), [stale, named])).toMatchObject({
      kind: "join",
      foundation: { since: 14 },
    });
  });
});
