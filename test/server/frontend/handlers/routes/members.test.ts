/** Tests /v1/cluster/members: the request passed to the node, the response, and the rejection reasons. */
import { afterEach, describe, expect, it } from "vitest";
import { createLockState } from "../../../../../src/core/locks/packed/state.ts";
import type {
  HoldfastNode,
  MembershipRequest,
  MembershipResult,
} from "../../../../../src/server/node/contract.ts";
import {
  type ApiTestResponse,
  followerOf,
  memberOf,
  type ServedNode,
  serve,
  startServer,
  stubNode,
} from "../../harness.ts";

let served: ServedNode | undefined;
let requests: [MembershipRequest, object][] = [];

afterEach(async () => {
  await served?.server.close();
  served = undefined;
  requests = [];
});

const quorums = {
  before: { voters: ["n1", "n2", "n3"], quorum: 2, mayFail: 1 },
  after: { voters: ["n1", "n2", "n3", "n4"], quorum: 3, mayFail: 1 },
};
const state = createLockState();

async function serveReturning(
  result: MembershipResult,
  more: Partial<HoldfastNode> = {},
): Promise<ServedNode> {
  const node = stubNode({
    read: (reply) => reply({ kind: "confirmed", view: { state, clusterTimeMs: 0, revision: 0 } }),
    changeMembers: (request, options) => {
      requests.push([request, options]);
      return result;
    },
    ...more,
  });
  served = await serve(node);
  return served;
}

const serveRejecting = (
  reason: Extract<MembershipResult, { kind: "refused" }>["reason"],
  ...names: string[]
) => serveReturning({ kind: "refused", reason, names });
const add = (from: ServedNode, body: object = { id: "n4" }): Promise<ApiTestResponse> =>
  from.request("POST", "/v1/cluster/members", body);
const remove = (from: ServedNode, id: string, body?: object): Promise<ApiTestResponse> =>
  from.request("DELETE", `/v1/cluster/members/${id}`, body);

describe("a membership change request", () => {
  it("returns 202 once the change has started, with the old and new quorum sizes", async () => {
    const { status, body } = await add(await serveReturning({ kind: "started", index: 12, ...quorums }));

    expect(status).toBe(202);
    expect(body).toEqual({
      state: "started",
      configuration: 12,
      before: { members: ["n1", "n2", "n3"], quorum: 2, mayFail: 1 },
      after: { members: ["n1", "n2", "n3", "n4"], quorum: 3, mayFail: 1 },
    });
  });

  it.each(["done", "dry-run"] as const)("returns 200 for the outcome %s", async (kind) => {
    const { status, body } = await add(await serveReturning({ kind, index: 12, ...quorums }));

    expect([status, body["state"]]).toEqual([200, kind]);
  });

  it("is passed to the node with all its fields", async () => {
    const node = await serveReturning({ kind: "done", index: 1, ...quorums });
    const incarnation = "0".repeat(32);
    await add(node, {
      id: "n4",
      incarnation,
      peer: "10.0.0.4:7410",
      http: "[::1]:7400",
      configuration: 7,
      dryRun: true,
    });
    await add(node, { id: "n4", replaces: "n3" });
    await remove(node, "n2", { configuration: 8 });
    await remove(node, "a%20b");

    const none = { expected: undefined, isDryRun: undefined };
    expect(requests).toEqual([
      [
        { kind: "add", name: "n4", incarnation, peer: "10.0.0.4:7410", http: "[::1]:7400" },
        { expected: 7, isDryRun: true },
      ],
      [{ kind: "replace", name: "n3", by: "n4" }, none],
      [
        { kind: "remove", name: "n2" },
        { ...none, expected: 8 },
      ],
      [{ kind: "remove", name: "a b" }, none],
    ]);
  });

  it.each([
    [{}, "id"],
    [{ id: "" }, "/id"],
    [{ id: "n4", incarnation: "x" }, "/incarnation"],
    [{ id: "n4", peer: "h:1" }, "/http"],
    [{ id: "n4", http: "h:1" }, "/peer"],
    [{ id: "n4", peer: "h:0", http: "h:1" }, "/peer"],
    [{ id: "n4", peer: "http://h:1", http: "h:1" }, "/peer"],
    [{ id: "n4", peer: "node\u20134:7410", http: "h:1" }, "/peer"],
    [{ id: "n4", peer: "h:1", http: "node 4:7400" }, "/http"],
    [{ id: "n4", peer: `${"h".repeat(254)}:1`, http: "h:1" }, "/peer"],
    [{ id: "n4", configuration: -1 }, "/configuration"],
    [{ id: "n4", dryrun: true }, "/dryrun"],
  ])("with %j returns 422 and names the invalid field", async (invalid, field) => {
    const { status, body } = await add(await serveReturning({ kind: "done", index: 1, ...quorums }), invalid);

    expect([status, body["code"]]).toEqual([422, "invalid"]);
    expect(JSON.stringify(body["errors"])).toContain(field);
    expect(requests).toEqual([]);
  });

  it("to replace the leader is rejected with advice to transfer leadership first", async () => {
    const { body } = await add(await serveRejecting("not-waiting", "n5"), { id: "n1", replaces: "n1" });

    expect(body["detail"]).toContain("n1 is the leader");
    expect(body["detail"]).toContain("holdfast cluster transfer-leadership");
  });

  it("to remove a non-member returns 404 and lists the members", async () => {
    const { status, body } = await remove(await serveRejecting("unknown", "n1", "n2"), "n9");

    expect([status, body["code"]]).toEqual([404, "not-found"]);
    expect(body["detail"]).toMatchInlineSnapshot(`"Member "n9" does not exist. Current members: n1, n2."`);
  });

  it.each([
    ["not-waiting", /holdfast init --join --config FILE --id n4/],
    ["ambiguous", /n4@a, n4@b/],
    ["name-taken", /holdfast cluster replace/],
    ["stale", /holdfast cluster status/],
    ["changing", /holdfast cluster status/],
    ["not-ready", /Retry shortly/],
    ["no-quorum", /Start the members that are down/],
    ["too-many", /15/],
    ["nobody", /the only member/],
    ["unchanged", /already/],
    ["no-id", /no-id/],
    ["twice", /twice/],
  ] as const)("that is rejected as %s returns 409 with the reason and a remedy", async (reason, pattern) => {
    const { status, body } = await add(await serveRejecting(reason, "n4@a", "n4@b"));

    expect([status, body["code"], body["reason"]]).toEqual([409, "config-conflict", reason]);
    expect(body["detail"]).toMatch(pattern);
  });

  it("is redirected if the node loses leadership while handling it", async () => {
    const follower = await serveReturning(
      { kind: "not-leader", leader: "n2" },
      { status: () => followerOf("n2") },
    );
    const { status, headers } = await add(follower);

    expect([status, headers["location"]]).toEqual([307, "http://127.0.0.1:7401/v1/cluster/members"]);
  });
});

describe("GET /v1/cluster", () => {
  it("shows learners, leaving members, joining nodes and the membership change phase", async () => {
    const joiner = { member: `n5@${"5".repeat(32)}`, peer: "10.0.0.5:7410", http: "10.0.0.5:7400" };
    const node = await serveReturning(
      { kind: "not-leader", leader: undefined },
      {
        status: () => ({
          ...followerOf("n1"),
          members: [
            memberOf("n1", { role: "leader" }),
            memberOf("n2", { isLeaving: true }),
            memberOf("n4", { role: "learner", state: "down" }),
          ],
          configuration: { index: 9, phase: "catching-up", isCommitted: false, quorum: 2 },
          joiners: [joiner],
        }),
      },
    );

    const { body } = await node.request("GET", "/v1/cluster");

    expect(body).toMatchObject({
      members: [
        { id: "n1", role: "leader", incarnation: memberOf("n1").member.slice(3) },
        { id: "n2", role: "follower", leaving: true },
        { id: "n4", role: "learner", state: "down" },
      ],
      configuration: { index: 9, phase: "catching-up", committed: false, quorum: 2 },
      joining: [{ id: "n5", incarnation: "5".repeat(32), peer: "10.0.0.5:7410", http: "10.0.0.5:7400" }],
    });
    expect((body["members"] as object[])[0]).not.toHaveProperty("leaving");
  });
});

describe("a single-member cluster", () => {
  it("refuses to remove its only member, or to add a node that is not waiting to join", async () => {
    const server = await startServer();
    const view = await server.request("GET", "/v1/cluster");
    const self = (view.body["members"] as { readonly id: string }[])[0]?.id as string;

    const removed = await server.request("DELETE", `/v1/cluster/members/${self}`);
    const added = await server.request("POST", "/v1/cluster/members", { id: "n4", dryRun: true });
    const existing = await server.request("POST", "/v1/cluster/members", { id: self });
    const stale = await server.request("POST", "/v1/cluster/members", { id: self, configuration: 77 });
    await server.close();

    expect([removed.status, removed.body["reason"]]).toEqual([409, "nobody"]);
    expect([added.status, added.body["reason"]]).toEqual([409, "not-waiting"]);
    expect([existing.status, existing.body["state"]]).toEqual([200, "done"]);
    expect([stale.status, stale.body["reason"]]).toEqual([409, "stale"]);
  });
});
