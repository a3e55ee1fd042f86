/**
 * Tests the step number that a restarted node reports before it starts serving. A previously connected peer
 * would treat a lower step as a rollback and reject the node.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { identityMember, type Roster } from "../../../src/base/identity.ts";
import { loadClusterFile } from "../../../src/server/config/cluster-file.ts";
import { type Server, type ServerFailure, startServer } from "../../../src/server/server.ts";
import { initDataDirectory, openDataDirectory } from "../../../src/server/storage/data-directory.ts";
import { delayLookup, restoreLookup } from "../../support/slow-dns.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { hardState, mustWrite } from "../storage/log-builder.ts";
import {
  bootstrappedIdentity,
  closeAll,
  clusterIdA,
  freeAddresses,
  incarnationOf,
  isConnected,
  startMember,
} from "./net.ts";

let temporary: TemporaryDirectory;

beforeEach(() => {
  temporary = temporaryDirectory();
});

afterEach(async () => {
  restoreLookup();
  await closeAll();
  temporary.remove();
});

test("a restarted node reports its stored step to peers even while its HTTP address is resolving", async () => {
  const members = await freeAddresses(["n1", "n2", "http"]);
  const [n1, n2, http] = members.map(({ port }) => port);
  const path = join(temporary.path, "n2");
  const { incarnation } = initDataDirectory({ path, clusterName: "test", name: "n2" });
  const initialMembers: Roster = { n1: incarnationOf("n1"), n2: incarnation };
  const opened = await openDataDirectory({ path, expect: { clusterName: "test", name: "n2" } });
  if (opened.kind !== "new") throw new Error("expected a new directory");
  const { storage } = await opened.bind({ clusterId: clusterIdA, founders: initialMembers, since: 0 });
  for (let term = 1; term < 5; term++) await mustWrite(storage, { hardState: hardState(term) });
  await storage.close();
  const file = join(temporary.path, "cluster.yaml");
  writeFileSync(
    file,
    `clusterName: test
members:
  - { id: n1, peer: "127.0.0.1:${n1}", http: "127.0.0.1:1" }
  - { id: n2, peer: "127.0.0.1:${n2}", http: "127.0.0.1:${http}" }
listen: { http: "late.example:${http}" }
security: { open: true }
`,
  );
  const peer = await startMember(
    { ...bootstrappedIdentity("n1", ["n1"]), founders: initialMembers },
    members.slice(0, 2),
  );
  const failures: ServerFailure[] = [];
  const start = (): Promise<Server> => {
    const { config } = loadClusterFile(file, { environment: {}, flags: new Map() });
    const fail = (failure: ServerFailure): void => void failures.push(failure);
    return startServer({ config, id: "n2", dataPath: path, version: "1", log: () => undefined, fail });
  };
  const isMet = (): boolean => isConnected(peer, "n2") || failures.length > 0;
  delayLookup("late.example", () => Promise.resolve());
  const first = await start();
  await until(isMet);
  await first.close();
  await until(() => !isConnected(peer, "n2"));

  delayLookup("late.example", () => until(isMet));
  const second = await start();

  expect(failures).toEqual([]);
  expect(peer.transport.peers()).toMatchObject([{ member: identityMember({ name: "n2", incarnation }) }]);
  await second.close();
});
