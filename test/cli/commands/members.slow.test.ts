/** Tests `cluster members|add|remove|replace|backup` against a stub server. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import type { ClusterView, MembersChange, MemberView } from "../../../src/api/types.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { endAll, run } from "../process.ts";
import { createStub, type Stub, type StubResponse, unreachableOrigin } from "../stub.ts";

const stubs: Stub[] = [];
afterEach(async () => {
  await endAll();
  for (const stub of stubs.splice(0)) await stub.close();
});

const member = (id: string, more: Partial<MemberView> = {}): MemberView => ({
  id,
  incarnation: id.repeat(16),
  role: id === "n1" ? "leader" : "follower",
  state: "up",
  lagEntries: 0,
  lastContactMs: 0,
  ...more,
});

const atRest = { index: 4, phase: "at-rest", committed: true, quorum: 2 } as const;

function viewOf(members: readonly MemberView[], more: Partial<ClusterView> = {}): ClusterView {
  return {
    node: "n1",
    leader: "n1",
    term: 3,
    members,
    configuration: atRest,
    clusterTimeMs: 1,
    revision: 9,
    counts: { sessions: 0, claimsHeld: 0, claimsWaiting: 0, locks: 0, semaphores: 0, logBytes: 0 },
    ...more,
  };
}

const three = [member("n1"), member("n2"), member("n3")];
const four = [...three, member("n4")];
const change = (state: MembersChange["state"]): MembersChange => ({
  state,
  configuration: 5,
  before: { members: ["n1", "n2", "n3"], quorum: 2, mayFail: 1 },
  after: { members: ["n1", "n2", "n3", "n4"], quorum: 3, mayFail: 1 },
});

/**
 * Starts a stub that returns `views` for GET requests and `responses` for membership changes, each in order.
 * The last element of each list repeats forever.
 */
async function stubCluster(
  views: readonly ClusterView[],
  responses: readonly StubResponse[] = [{ status: 202, body: change("started") }],
): Promise<Stub> {
  const [pendingViews, pendingResponses] = [[...views], [...responses]];
  const stub = await createStub(({ method }) => {
    if (method !== "GET")
      return (pendingResponses.length > 1 ? pendingResponses.shift() : pendingResponses[0]) as StubResponse;
    return { status: 200, body: pendingViews.length > 1 ? pendingViews.shift() : pendingViews[0] };
  });
  stubs.push(stub);
  return stub;
}

const cli = (stub: Stub, ...args: readonly string[]): ReturnType<typeof run> =>
  run(["cluster", ...args, "--endpoint", stub.origin]);

describe("cluster members", () => {
  test("lists voters, learners, leaving members and nodes waiting to join", async () => {
    const members = [
      member("n1"),
      member("n2", { leaving: true }),
      member("n4", { role: "learner", lagEntries: 70 }),
    ];
    const joining = [{ id: "n5", incarnation: "5".repeat(32), peer: "h:1", http: "h:2" }];
    const { code, stdout } = await cli(await stubCluster([viewOf(members, { joining })]), "members");

    expect(code).toBe(0);
    expect(stdout.split("\n").map((line) => line.split("\t").slice(0, 4))).toEqual([
      ["n1", "leader", "up", "0"],
      ["n2", "follower, leaving", "up", "0"],
      ["n4", "learner", "up", "70"],
      ["n5", "waiting to join", "up", "-"],
      [""],
    ]);
  });
});

describe("a membership change", () => {
  test("includes its base configuration index, and reports progress until completion", async () => {
    const catching = { ...atRest, index: 5, phase: "catching-up", committed: false } as const;
    const learning = [...three, member("n4", { role: "learner", lagEntries: 12 })];
    const stub = await stubCluster([
      viewOf(three),
      viewOf([...three, member("n4", { role: "learner", state: "down", match: 0 })], {
        configuration: catching,
      }),
      viewOf([...three, member("n4", { role: "learner", lagEntries: 70, fetchedBytes: 3 * 2 ** 19 })], {
        configuration: catching,
      }),
      viewOf(learning, { configuration: catching }),
      viewOf(four, { configuration: { ...atRest, index: 6, phase: "joint" } }),
      viewOf(four, { configuration: { ...atRest, index: 7 } }),
    ]);
    const { code, stdout, stderr } = await cli(stub, "add", "n4");

    expect(code).toBe(0);
    expect(stdout).toBe("done: 4 members (n1, n2, n3, n4), quorum 3, tolerates 1 failure\n");
    expect(stderr.split("\n").slice(0, 4)).toEqual([
      "catching up: connecting to n4",
      "catching up: n4 is receiving a snapshot (1.5 MiB so far)",
      "catching up: n4 is 12 entries behind",
      "joint consensus: a quorum of both the old and the new members is required",
    ]);
    const requests = stub.requests.filter(({ method }) => method === "POST");
    expect(requests.map(({ body }) => JSON.parse(body))).toEqual([{ id: "n4", configuration: 4 }]);
  });

  test("completes a same-name replacement only once the new node is a member", async () => {
    const joining = [{ id: "n3", incarnation: "9".repeat(32), peer: "h:1", http: "h:2" }];
    const started = { ...change("started"), after: { members: ["n1", "n2", "n3"], quorum: 2, mayFail: 1 } };
    const responses = [{ status: 202, body: started }];
    const later = { configuration: { ...atRest, index: 7 } };
    const replaced = [member("n1"), member("n2"), member("n3", { incarnation: "9".repeat(32) })];

    const lost = await cli(
      await stubCluster([viewOf(three, { joining }), viewOf(three, later)], responses),
      "replace",
      "n3",
    );
    const done = await cli(
      await stubCluster([viewOf(three, { joining }), viewOf(replaced, later)], responses),
      "replace",
      "n3",
    );

    expect([lost.code, lost.stderr.includes("was rolled back")]).toEqual([1, true]);
    expect([done.code, done.stdout.slice(0, 5)]).toEqual([0, "done:"]);
  });

  test("with --dry-run prints the resulting membership and changes nothing", async () => {
    const stub = await stubCluster([viewOf(three)], [{ status: 200, body: change("dry-run") }]);
    const { code, stdout } = await cli(stub, "add", "n4", "--dry-run");

    expect(code).toBe(0);
    expect(stdout).toContain("before: 3 members (n1, n2, n3), quorum 2, tolerates 1 failure");
    expect(stdout).toContain("after:  4 members");
    expect(JSON.parse(stub.requests.at(-1)?.body ?? "")).toEqual({
      id: "n4",
      dryRun: true,
      configuration: 4,
    });
  });

  test("with --no-wait exits as soon as the change has started", async () => {
    const { code, stdout } = await cli(await stubCluster([viewOf(three)]), "add", "n4", "--no-wait");

    expect([code, stdout]).toEqual([
      0,
      "started: 4 members (n1, n2, n3, n4), quorum 3, tolerates 1 failure\n",
    ]);
  });

  test("is retried while the leader is not ready", async () => {
    const early = { status: 409, body: { code: "config-conflict", reason: "not-ready", detail: "not yet" } };
    const stub = await stubCluster([viewOf(three)], [early, early, { status: 202, body: change("started") }]);
    const { code } = await cli(stub, "add", "n4", "--no-wait");

    expect([code, stub.requests.filter(({ method }) => method === "POST").length]).toEqual([0, 3]);
  });

  describe("whose response was lost", () => {
    const stale = {
      status: 409,
      body: { code: "config-conflict", reason: "stale", detail: "The membership has changed." },
    };
    const n4 = member("n4", { role: "learner" });
    const leaving = member("n3", { leaving: true });
    const runAfterLostResponse = async (
      { before = viewOf(three), now }: { readonly before?: ClusterView; readonly now: readonly MemberView[] },
      ...args: readonly string[]
    ): Promise<readonly [number | null, string]> => {
      const isAtRest = now.every(({ role, leaving }) => role !== "learner" && leaving !== true);
      const phase = isAtRest ? "at-rest" : "catching-up";
      const later = viewOf(now, { configuration: { ...atRest, index: 5, phase } });
      const { code, stdout, stderr } = await cli(
        await stubCluster([before, later], ["hang-up", stale]),
        ...args,
        "--no-wait",
      );
      return [code, stdout + stderr];
    };

    test("succeeds if the current members match the requested ones", async () => {
      const four = "4 members (n1, n2, n3, n4), quorum 3, tolerates 1 failure\n";
      const two = "2 members (n1, n2), quorum 2, tolerates 0 failures\n";
      const [n1, n2] = [member("n1"), member("n2")];

      expect(await runAfterLostResponse({ now: [...three, n4] }, "add", "n4")).toEqual([
        0,
        `started: ${four}`,
      ]);
      expect(await runAfterLostResponse({ now: [...three, member("n4")] }, "add", "n4")).toEqual([
        0,
        `done: ${four}`,
      ]);
      expect(await runAfterLostResponse({ now: [n1, n2, leaving] }, "remove", "n3")).toEqual([
        0,
        `started: ${two}`,
      ]);
      expect(await runAfterLostResponse({ now: [n1, n2] }, "remove", "n3")).toEqual([0, `done: ${two}`]);
      expect(
        (await runAfterLostResponse({ now: [n1, n2, leaving, n4] }, "replace", "n3", "--by", "n4"))[0],
      ).toBe(0);
    });

    test("fails if the current members differ, or if a match cannot be verified", async () => {
      const joining = [{ id: "n3", incarnation: "9".repeat(32), peer: "h:1", http: "h:2" }];
      const withJoining = viewOf(three, { joining });
      const replaced = [member("n1"), member("n2"), member("n3", { incarnation: "9".repeat(32) })];
      for (const [scenario, ...args] of [
        [{ now: [...three, member("n5")] }, "add", "n4"],
        [{ now: [member("n1"), member("n2")] }, "add", "n4"],
        // The member list cannot show whether the requested address change was applied.
        [{ now: three }, "add", "n3"],
        [{ now: three }, "replace", "n3"],
        [{ before: withJoining, now: three }, "replace", "n3"],
        [{ now: [...three, n4] }, "add", "n4", "--dry-run"],
      ] as const) {
        const [code, text] = await runAfterLostResponse(scenario, ...args);
        expect([code, text.includes("membership has changed")], args.join(" ")).toEqual([1, true]);
      }
      expect((await runAfterLostResponse({ before: withJoining, now: replaced }, "replace", "n3"))[0]).toBe(
        0,
      );
    });
  });

  test("exits with 1 and an explanation if it is rolled back or exceeds --within", async () => {
    const undone = await cli(await stubCluster([viewOf(three)]), "add", "n4");
    const slow = await cli(
      await stubCluster([viewOf(three), viewOf(three, { configuration: { ...atRest, phase: "joint" } })]),
      "add",
      "n4",
      "--within",
      "600ms",
    );

    expect([undone.code, slow.code]).toEqual([1, 1]);
    expect(undone.stderr).toContain("the members are n1, n2, n3");
    expect(slow.stderr).toContain("continues in the background");
  });

  test("explains validation errors in terms of command-line flags", async () => {
    const wrong = {
      code: "invalid",
      detail: "x",
      errors: [{ path: "/http", message: "must be given together" }],
    };
    const stub = await stubCluster([viewOf(three)], [{ status: 422, body: wrong }]);
    const { code, stderr } = await cli(stub, "add", "n4", "--peer", "h:1");

    expect([code, stderr.includes("--http must be given together")]).toEqual([64, true]);
  });

  test("is sent with addresses only if the node is reachable or --unchecked is given", async () => {
    const stub = await stubCluster([viewOf(three)]);
    // The stub identifies itself as node `stub`, and any open port is accepted as a peer port.
    const stubAddress = new URL(stub.origin).host;
    const unreachable = new URL(await unreachableOrigin()).host;
    const requestChange = (...args: string[]) => cli(stub, ...args, "--no-wait");

    const reachable = await requestChange("add", "stub", "--peer", stubAddress, "--http", stubAddress);
    const absent = await requestChange(
      "replace",
      "n3",
      "--by",
      "stub",
      "--peer",
      unreachable,
      "--http",
      stubAddress,
    );
    const unchecked = await requestChange(
      "add",
      "n4",
      "--peer",
      unreachable,
      "--http",
      unreachable,
      "--unchecked",
    );

    expect([reachable.code, absent.code, unchecked.code]).toEqual([0, 69, 0]);
    const requests = stub.requests
      .filter(({ method }) => method !== "GET")
      .map(({ body }) => JSON.parse(body));
    expect(requests).toEqual([
      { id: "stub", peer: stubAddress, http: stubAddress, configuration: 4 },
      { id: "n4", peer: unreachable, http: unreachable, configuration: 4 },
    ]);
  });

  test("uses the correct route and request body for replace and remove", async () => {
    const stub = await stubCluster([viewOf(three)]);
    await cli(stub, "replace", "n3", "--by", "n4", "--no-wait");
    await cli(stub, "replace", "n3", "--no-wait");
    await cli(stub, "remove", "a b", "--no-wait");

    const requests = stub.requests.filter(({ method }) => method !== "GET");
    expect(requests.map(({ method, url, body }) => [method, url, JSON.parse(body)])).toEqual([
      ["POST", "/v1/cluster/members", { id: "n4", replaces: "n3", configuration: 4 }],
      ["POST", "/v1/cluster/members", { id: "n3", replaces: "n3", configuration: 4 }],
      ["DELETE", "/v1/cluster/members/a%20b", { configuration: 4 }],
    ]);
  });
});

describe("cluster backup", () => {
  test("reports an invalid or failed download and leaves no file", async () => {
    const directory = temporaryDirectory();
    const file = join(directory.path, "x.backup");
    for (const response of [
      { status: 200, body: "not a backup" },
      { status: 503, body: { code: "overloaded", detail: "Could not take a snapshot: out of memory." } },
    ]) {
      const stub = await createStub(({ url }) =>
        url === "/v1/cluster" ? { status: 200, body: viewOf(three) } : response,
      );
      stubs.push(stub);
      const { code, stderr } = await cli(stub, "backup", file, "--timeout", "2s");

      expect(code).toBe(69);
      expect(stderr).toContain("could not download a complete backup from any node");
      expect([existsSync(file), existsSync(`${file}.part`)]).toEqual([false, false]);
    }
    directory.remove();
  });
});
