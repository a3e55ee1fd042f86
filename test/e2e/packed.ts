/**
 * Helpers for testing the package as users would use it: build it from a clone, and run programs in a project
 * where it is installed.
 */
import { execFileSync } from "node:child_process";
import { cpSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect } from "vitest";
import { startFile } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";

/**
 * Copies the repository. Tests build releases in a copy, because the build replaces `release/` and rebuilds
 * `lib/`.
 */
export function copyClone(to: string): void {
  const excluded = new Set(["node_modules", ".git", ".artifacts", ".holdfast-dev", "release"]);
  cpSync(root, to, { recursive: true, filter: (path) => !excluded.has(basename(path)) });
  symlinkSync(join(root, "node_modules"), join(to, "node_modules"));
}

/** Returns the folder with the release files. `.ci/run` builds them once; otherwise they are built below `directory`. */
export function releaseFolder(directory: string, ...flags: readonly string[]): string {
  const shared = process.env["TEST_RELEASE"];
  if (shared) return shared;
  const clone = join(directory, "clone");
  copyClone(clone);
  execFileSync(process.execPath, ["release.mjs", "--no-java", ...flags], { cwd: clone, stdio: "pipe" });
  return join(clone, "release");
}

const esModule = `
  import { createHoldfast } from "holdfast";
  import { createFenceGuard, createMemoryFenceStore } from "holdfast/fencing";
  import { createTestCluster } from "holdfast/testing";
  const holdfast = createHoldfast();
  const guard = createFenceGuard({ store: createMemoryFenceStore() });
  const result = await holdfast.withLock("package", (lock) => guard.use("package", lock.sequencer, () => "under the lock"));
  await holdfast.close();
  const cluster = await createTestCluster();
  const lock = await cluster.connect().lock("in a test");
  await cluster.advance(60_000);
  console.log(result, "and", lock.state);
`;
const commonJs = `
  const { createHoldfast } = require("holdfast");
  const holdfast = createHoldfast();
  holdfast.withLock("package", ({ state }) => console.log(state)).then(() => holdfast.close());
`;

/**
 * Runs an ES module, a CommonJS program and the CLI in a directory where the package is installed. `node` may
 * be another runtime.
 */
export async function expectPackageRuns(
  folder: string,
  node: string,
  cluster: Cluster,
  args: readonly string[] = [],
): Promise<void> {
  const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join(",") };
  const programs = [
    ["program.mjs", esModule, "under the lock and healthy\n"],
    ["program.cjs", commonJs, "healthy\n"],
  ] as const;
  for (const [name, text, stdout] of programs) {
    writeFileSync(join(folder, name), text);
    const result = await startFile(node, [...args, name], { cwd: folder, environment }).ended;
    expect(result).toMatchObject({ code: 0, stdout, stderr: "" });
  }
  const command = join(folder, "node_modules/holdfast/bin/holdfast.js");
  const result = await startFile(node, [...args, command, "run", "package", "--", "echo", "mine"], {
    environment,
  }).ended;
  expect(result).toMatchObject({ code: 0, stdout: "mine\n", stderr: "" });
}
