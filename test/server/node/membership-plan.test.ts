import { describe, expect, it } from "vitest";
import { createConfiguration, jointOf, withTargetVoters } from "../../../src/core/raft/configuration.ts";
import type { Configuration } from "../../../src/core/raft/types.ts";
import type { MembershipRequest } from "../../../src/server/node/contract.ts";
import {
  type MembersPlanning,
  phaseOf,
  planMembers,
  quorumSummaryOf,
  resolveMember,
} from "../../../src/server/node/membership-plan.ts";
import type { Joiner } from "../../../src/server/transport/contract.ts";

const three = ["n1@a", "n2@a", "n3@a"];
const addresses = { "n2@a": { peer: "h2:1", http: "h2:2" } };
const stable = createConfiguration(three, addresses);
const joiner = (member: string): Joiner => ({
  member,
  peer: `${member.slice(0, 2)}:1`,
  http: `${member.slice(0, 2)}:2`,
});

function plan(
  request: MembershipRequest,
  joiners: readonly string[] = [],
  configuration: Configuration = stable,
): MembersPlanning {
  return planMembers(request, { at: { index: 7, configuration }, joiners: joiners.map(joiner) });
}

const targetOf = (planning: MembersPlanning): readonly string[] | string =>
  planning.kind === "plan" ? planning.plan.wished : planning.kind === "done" ? "done" : planning.reason;

describe("membership change planning", () => {
  it.each<[string, MembershipRequest, readonly string[], readonly string[] | string]>([
    ["adds a node that is waiting to join", { kind: "add", name: "n4" }, ["n4@b"], [...three, "n4@b"]],
    [
      "rejects adding a node that is not waiting to join",
      { kind: "add", name: "n4" },
      ["n5@b"],
      "not-waiting",
    ],
    [
      "rejects adding a name that two waiting nodes share",
      { kind: "add", name: "n4" },
      ["n4@b", "n4@c"],
      "ambiguous",
    ],
    [
      "adds one of two same-named nodes by incarnation",
      { kind: "add", name: "n4", incarnation: "c" },
      ["n4@b", "n4@c"],
      [...three, "n4@c"],
    ],
    [
      "rejects adding an incarnation that is not waiting to join",
      { kind: "add", name: "n4", incarnation: "d" },
      ["n4@b"],
      "not-waiting",
    ],
    ["treats adding an existing member as done", { kind: "add", name: "n2" }, [], "done"],
    [
      "rejects adding a wiped member alongside its old incarnation",
      { kind: "add", name: "n2" },
      ["n2@b"],
      "name-taken",
    ],
    ["removes a member", { kind: "remove", name: "n2" }, [], ["n1@a", "n3@a"]],
    ["rejects removing a non-member", { kind: "remove", name: "n9" }, [], "unknown"],
    [
      "replaces a wiped member with its new incarnation",
      { kind: "replace", name: "n2" },
      ["n2@b"],
      ["n1@a", "n3@a", "n2@b"],
    ],
    [
      "replaces a member with another node",
      { kind: "replace", name: "n2", by: "n4" },
      ["n4@b"],
      ["n1@a", "n3@a", "n4@b"],
    ],
    [
      "rejects a replacement that has another member's name",
      { kind: "replace", name: "n2", by: "n3" },
      ["n3@b"],
      "name-taken",
    ],
    ["rejects a replacement that is not waiting to join", { kind: "replace", name: "n2" }, [], "not-waiting"],
    ["rejects replacing a non-member", { kind: "replace", name: "n9" }, ["n9@b"], "unknown"],
  ])("%s", (_name, request, joiners, expected) => {
    expect(targetOf(plan(request, joiners))).toEqual(expected);
  });

  it("uses the joiner's advertised addresses unless overridden, and keeps other members' addresses", () => {
    const advertised = plan({ kind: "add", name: "n4" }, ["n4@b"]);
    const overridden = plan({ kind: "add", name: "n4", peer: "x:1", http: "x:2" }, ["n4@b"]);

    expect(advertised).toMatchObject({
      plan: { addresses: { ...addresses, "n4@b": { peer: "n4:1", http: "n4:2" } } },
    });
    expect(overridden).toMatchObject({
      plan: { addresses: { ...addresses, "n4@b": { peer: "x:1", http: "x:2" } } },
    });
  });

  it("changes an existing member's addresses idempotently", () => {
    const request = { kind: "add", name: "n2", peer: "new:1", http: "new:2" } as const;
    const moved = { "n2@a": { peer: "new:1", http: "new:2" } };

    expect(plan(request)).toEqual({ kind: "plan", plan: { before: three, wished: three, addresses: moved } });
    expect(plan(request, [], createConfiguration(three, moved))).toEqual({ kind: "done", before: three });
  });

  it("extends or reverts a change in progress", () => {
    const inProgress = withTargetVoters(stable, [...three, "n4@b"], {
      ...addresses,
      "n4@b": { peer: "h:1", http: "h:2" },
    });

    expect(targetOf(plan({ kind: "add", name: "n5" }, ["n4@b", "n5@b"], inProgress))).toEqual([
      ...three,
      "n4@b",
      "n5@b",
    ]);
    expect(targetOf(plan({ kind: "remove", name: "n4" }, ["n4@b"], inProgress))).toEqual(three);
    // A repeated request is reported as "done", even while the node still advertises itself as a joiner.
    expect(targetOf(plan({ kind: "add", name: "n4" }, ["n4@b"], inProgress))).toBe("done");
    expect(targetOf(plan({ kind: "add", name: "n4" }, [], inProgress))).toBe("done");
  });

  it("keeps the original member when a replacement is reverted", () => {
    const byOther = withTargetVoters(stable, ["n1@a", "n2@a", "n5@b"]);
    const inPlace = withTargetVoters(stable, ["n1@a", "n2@a", "n3@b"]);

    expect(targetOf(plan({ kind: "remove", name: "n5" }, ["n5@b"], byOther))).toEqual(three);
    expect(targetOf(plan({ kind: "remove", name: "n3" }, ["n3@b"], inPlace))).toEqual(three);
    expect(targetOf(plan({ kind: "remove", name: "n2" }, ["n5@b"], byOther))).toEqual(["n1@a", "n5@b"]);
  });

  it("reports a request that is repeated during the change as already done", () => {
    const shrinking = jointOf(stable, ["n1@a", "n3@a"]);

    expect(targetOf(plan({ kind: "remove", name: "n2" }, [], shrinking))).toBe("done");
    const inPlace = withTargetVoters(stable, ["n1@a", "n2@a", "n3@b"]);
    const byOther = jointOf(stable, ["n1@a", "n2@a", "n5@b"]);
    expect(targetOf(plan({ kind: "replace", name: "n3" }, [], inPlace))).toBe("done");
    expect(targetOf(plan({ kind: "replace", name: "n3", by: "n5" }, [], byOther))).toBe("done");
    expect(targetOf(plan({ kind: "replace", name: "n3" }, [], stable))).toBe("not-waiting");
  });
});

describe("membership reporting", () => {
  it("reports the quorum size and the number of failures that the cluster tolerates", () => {
    expect(
      [1, 2, 3, 4, 5].map((n) => quorumSummaryOf(Array.from({ length: n }, (_, i) => `n${i}@x`))),
    ).toMatchObject([
      { voters: ["n0"], quorum: 1, mayFail: 0 },
      { quorum: 2, mayFail: 0 },
      { quorum: 2, mayFail: 1 },
      { quorum: 3, mayFail: 1 },
      { quorum: 3, mayFail: 2 },
    ]);
  });

  it("resolves a full member ID exactly, and an ambiguous name to the leader or, failing that, the incoming member", () => {
    const replacing = withTargetVoters(stable, ["n1@a", "n2@a", "n3@b"]);

    expect(resolveMember(replacing, "n3", "n3@a")).toBe("n3@a");
    expect(resolveMember(replacing, "n3", "n1@a")).toBe("n3@b");
    expect(resolveMember(replacing, "n3@a", "n1@a")).toBe("n3@a");
    expect(resolveMember(stable, "n9", undefined)).toBeUndefined();
  });

  it("reports the phase of a membership change", () => {
    const at = (configuration: Configuration): string => phaseOf({ index: 1, configuration });

    expect(at(stable)).toBe("at-rest");
    expect(at(withTargetVoters(stable, [...three, "n4@b"]))).toBe("catching-up");
    expect(at(jointOf(stable, [...three, "n4@b"]))).toBe("joint");
  });
});
