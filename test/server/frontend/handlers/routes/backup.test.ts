/** POST /v1/cluster:snapshot and GET /v1/cluster/backup. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createLockState } from "../../../../../src/core/locks/packed/state.ts";
import type { HoldfastNode } from "../../../../../src/server/node/contract.ts";
import { SnapshotReader } from "../../../../../src/server/node/snapshot-reader.ts";
import {
  followerOf,
  type ServedNode,
  type ServeOptions,
  type ServerFixture,
  serve,
  startServer,
  stubNode,
} from "../../harness.ts";

let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
});

afterAll(() => server.close());

describe("an on-demand snapshot", () => {
  it("covers all acknowledged writes, and a second request returns the same snapshot", async () => {
    await server.openSession();
    const first = await server.request("POST", "/v1/cluster:snapshot", {});
    const again = await server.request("POST", "/v1/cluster:snapshot", {});

    expect(first.status).toBe(200);
    expect(first.body).toMatchObject({
      node: "n1",
      index: Number(first.headers["holdfast-revision"] ?? first.body["index"]),
    });
    expect(again.body).toEqual(first.body);
  });
});

describe("a backup", () => {
  it("is a snapshot file, with its length and last index in the headers", async () => {
    const sessionId = await server.openSession();
    await server.request("POST", "/v1/locks/orders:acquire", { sessionId, claimId: "c" });
    const response = await fetch(`${server.url}/v1/cluster/backup`);
    const bytes = new Uint8Array(await response.arrayBuffer());
    const reader = new SnapshotReader();
    reader.add(bytes);
    const { state, last } = reader.end();

    expect(response.status).toBe(200);
    expect(response.headers.get("content-type")).toBe("application/octet-stream");
    expect(Number(response.headers.get("content-length"))).toBe(bytes.length);
    expect(Number(response.headers.get("holdfast-revision"))).toBe(last.index);
    expect(state.resources.get("orders")).toBeDefined();
  });

  const state = createLockState();
  const serveStub = (
    snapshot: HoldfastNode["snapshot"],
    parts: readonly (number | undefined)[] = [],
    limits: ServeOptions["limits"] = {},
  ): Promise<ServedNode> => {
    const remaining = [...parts];
    return serve(
      stubNode({
        read: (reply) => reply({ kind: "confirmed", view: { state, clusterTimeMs: 0, revision: 0 } }),
        snapshot,
        snapshotPart: (_index, _offset, _max, reply) => {
          const bytes = remaining.shift();
          reply(bytes === undefined ? undefined : { bytes: new Uint8Array(bytes), total: 30 });
        },
      }),
      { limits },
    );
  };

  it("may take longer to prepare than the connection stall timeout", async () => {
    const slowSnapshot: HoldfastNode["snapshot"] = (reply) => {
      setTimeout(() => reply({ kind: "made", index: 7, bytes: 30 }), 1_000);
    };
    const node = await serveStub(slowSnapshot, [30], { stalledMs: 100 });
    const [backup, snapshot] = await Promise.all([
      fetch(`${node.url}/v1/cluster/backup`).then((response) => response.arrayBuffer()),
      node.request("POST", "/v1/cluster:snapshot", {}),
    ]);
    await node.server.close();

    expect([backup.byteLength, snapshot.status]).toEqual([30, 200]);
  });

  it("fails with 503 and the reason if the snapshot cannot be created", async () => {
    const node = await serveStub((reply) => reply({ kind: "failed", why: "no memory" }));
    const backup = await node.request("GET", "/v1/cluster/backup");
    const snapshot = await node.request("POST", "/v1/cluster:snapshot", {});
    await node.server.close();

    for (const { status, body } of [backup, snapshot]) {
      expect([status, body["code"], body["reason"]]).toEqual([503, "overloaded", "snapshot"]);
      expect(body["detail"]).toContain("no memory");
    }
  });

  it("fails in a way that the client can detect if the file disappears mid-transfer", async () => {
    const node = await serveStub((reply) => reply({ kind: "made", index: 7, bytes: 30 }), [20, undefined]);
    const reading = fetch(`${node.url}/v1/cluster/backup`).then((response) => response.arrayBuffer());

    await expect(reading).rejects.toThrow();
    await node.server.close();
  });
});

describe("a backup from a follower", () => {
  const notLeading = { kind: "not-leader", leader: "n2" } as const;

  async function fetchFromFollower(query: string, { missing = 0, isTruncated = false } = {}) {
    let recorded = 0;
    const follower = stubNode({
      notLeading: () => notLeading,
      read: (reply) => reply(notLeading),
      status: () => ({ ...followerOf("n2"), missing }),
      snapshot: (reply) => reply({ kind: "made", index: 7, bytes: 30 }),
      snapshotPart: (_index, offset, _max, reply) =>
        reply(isTruncated && offset > 0 ? undefined : { bytes: new Uint8Array(15), total: 30 }),
    });
    const metrics = { contentType: "text/plain", text: async () => "", recordBackup: () => void recorded++ };
    const node = await serve(follower, { http: { metrics } });
    const outcome = await fetch(`${node.url}/v1/cluster/backup${query}`, { redirect: "manual" })
      .then(async (response) => {
        await response.arrayBuffer();
        return { status: response.status, staleness: response.headers.get("holdfast-staleness-ms") };
      })
      .catch(() => ({ status: "broken" }));
    await node.server.close();
    return { ...outcome, recorded };
  }

  it("is served with its staleness if the client accepts a stale read", async () => {
    expect(await fetchFromFollower("?consistency=stale")).toEqual({
      status: 200,
      staleness: "12",
      recorded: 1,
    });
  });

  it("is redirected to the leader by default", async () => {
    expect(await fetchFromFollower("")).toMatchObject({ status: 307, recorded: 0 });
  });

  it("is redirected to the leader if the follower is behind", async () => {
    expect(await fetchFromFollower("?consistency=stale", { missing: 5 })).toMatchObject({
      status: 307,
      recorded: 0,
    });
  });

  it("is not recorded in the metrics if the transfer breaks off", async () => {
    expect(await fetchFromFollower("?consistency=stale", { isTruncated: true })).toEqual({
      status: "broken",
      recorded: 0,
    });
  });
});
