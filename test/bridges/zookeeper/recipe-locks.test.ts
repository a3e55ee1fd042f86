/** Orders of events between a replica and the cluster that are too narrow to provoke with real processes. */
import { describe, expect, it } from "vitest";
import { contenderAt } from "../../../src/bridges/zookeeper/contenders.ts";
import type { BridgeLease } from "../../../src/bridges/zookeeper/lease.ts";
import { headPath } from "../../../src/bridges/zookeeper/paths.ts";
import { RecipeLocks } from "../../../src/bridges/zookeeper/recipe-locks.ts";
import { encodeHead } from "../../../src/bridges/zookeeper/records.ts";
import { Tree } from "../../../src/bridges/zookeeper/tree.ts";

/** A connection whose replica has reached zxid 10 and has no nodes. */
function createConnection() {
  const tree = new Tree();
  tree.apply(new Map([[headPath, encodeHead(10, "")]]));
  const state = { claimIds: [] as string[], requests: [] as string[], isCurrent: true };
  const lease = {
    sessionId: 1,
    listClaims: async () => {
      const claims = state.claimIds.map((claimId) => ({
        claimId,
        state: "held",
        resources: [{ lock: "a" }],
      }));
      return { status: 200, body: { claims, revision: 1 } };
    },
    request: async ({ method, path }: { method: string; path: string }) =>
      state.requests.push(`${method} ${path}`),
  };
  const host = { isCurrent: () => state.isCurrent, rivalLeft: () => undefined, failed: () => undefined };
  return { state, locks: new RecipeLocks(tree, lease as unknown as BridgeLease, host) };
}

describe("a connection that finds a claim without a node", () => {
  it("releases it only if its replica has passed the node's creation", async () => {
    const { state, locks } = createConnection();
    state.claimIds = ["zk.10.0", "zk.11.0"];

    await locks.inherit();
    locks.resume();

    expect(state.requests).toEqual(["DELETE /v1/claims/zk.10.0"]);
  });

  it("leaves it to a later connection of the session", async () => {
    const { state, locks } = createConnection();
    state.claimIds = ["zk.10.0"];

    const inherited = locks.inherit();
    state.isCurrent = false;
    await inherited;
    locks.resume();

    expect(state.requests).toEqual([]);
  });
});

describe("contenders", () => {
  it.each([
    ["x-42-", "holdfast-x-42-", false],
    ["n_", "n_", false],
    ["guid-n_", "holdfast-n_", false],
    ["write-", "write-", false],
    ["read-", "write-", true],
    ["guid-read-", "holdfast-write-", true],
    ["lock-", "holdfast-lock-", false],
  ])("named %s wait for the rival %s", (name, rival, isShared) => {
    expect(contenderAt(`/a/${name}0000000007`)).toMatchObject({
      rivalPath: `/a/${rival}0000000000`,
      isShared,
    });
  });

  it.each(["thread-", "token_", "box-1-", "lease-"])("do not include nodes named %s", (name) => {
    expect(contenderAt(`/a/${name}0000000007`)).toBeUndefined();
  });
});
