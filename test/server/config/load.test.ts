/** Tests how a cluster file is read. One that cannot be loaded is reported with the cause. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { loadClusterFile } from "../../../src/server/config/cluster-file.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

const valid =
  "# café\nclusterName: c\nmembers:\n  - { id: n1, peer: 127.0.0.1:7410, http: 127.0.0.1:7400 }\n";

function load(content: string | Buffer | undefined) {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const file = join(path, "cluster.yaml");
  if (content !== undefined) writeFileSync(file, content);
  return loadClusterFile(file, { environment: {}, flags: new Map() });
}

it.each([
  ["a byte order mark", `\ufeff${valid}`],
  ["CR line endings", valid.replaceAll("\n", "\r")],
  ["CRLF line endings", valid.replaceAll("\n", "\r\n")],
  ["no-break spaces", valid.replaceAll(" ", "\u00a0")],
])("a cluster file may be saved with %s", (_, text) => {
  expect(load(text).config.members).toEqual(load(valid).config.members);
});

it.each([
  ["UTF-16", Buffer.from(`\ufeff${valid}`, "utf16le")],
  ["UTF-16 without a byte order mark", Buffer.from(valid.replace("é", "e"), "utf16le")],
  ["Latin-1", Buffer.from(valid, "latin1")],
])("a cluster file in %s is rejected with the remedy", (_, bytes) => {
  expect(() => load(bytes)).toThrow("save it as UTF-8");
});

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
  expect(() => load(text)).toThrow(message);
});
