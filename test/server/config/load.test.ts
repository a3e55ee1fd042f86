/** A cluster file that cannot be loaded is reported with the cause. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { loadClusterFile } from "../../../src/server/config/cluster-file.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

it.each([
  ["cannot be read", undefined],
  ["exceeds the limit", "#".repeat(2 ** 20 + 1)],
  ["members[0] must be", "members: [n1]"],
  ["must be a path, got 7", "security: { tls: 7 }"],
  ["use a file or directory name", 'security: { tls: "a\\nb" }'],
  ["must be one of", "security: { anonymous: everything }"],
  ["must be host names", 'security: { hosts: "https://locks.example" }'],
  ["node.logBytes must be", 'node: { logBytes: "99999999999999999999" }'],
])("a cluster file is rejected with: %s", (message, text) => {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const file = join(path, "cluster.yaml");
  if (text !== undefined) writeFileSync(file, text);

  expect(() => loadClusterFile(file, { environment: {}, flags: new Map() })).toThrow(message);
});
