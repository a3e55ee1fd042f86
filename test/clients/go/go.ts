/** Helpers for building Go programs that use src/clients/go/holdfast.go. */
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../support/root.ts";

const hasCCompiler = spawnSync("cc", ["--version"]).status === 0;

/** Environment variables that disable downloads. The race detector requires a C compiler. */
export const goEnvironment = {
  GOTOOLCHAIN: "local",
  GOPROXY: "off",
  GOFLAGS: hasCCompiler ? "-race" : "",
  CGO_ENABLED: hasCCompiler ? "1" : "0",
  CC: "cc",
};

/** Why the Go client tests must be skipped on this machine, or undefined if they can run. */
export const goSkipReason = skipReasonOf(spawnSync("go", ["version"], { encoding: "utf8" }).stdout ?? "");

function skipReasonOf(versionOutput: string): string | undefined {
  const [, version, minor] = /go(1\.(\d+)\S*)/.exec(versionOutput) ?? [];
  if (version === undefined) return "`go` is not on the PATH";
  return Number(minor) < 21
    ? `the \`go\` on the PATH is ${version}, but the client requires 1.21`
    : undefined;
}

/**
 * Creates a Go module in `folder` and adds the client to it, as described in
 * docs/reference/other-languages.md.
 */
export function createGoProject(folder: string): void {
  mkdirSync(join(folder, "holdfast"), { recursive: true });
  copyFileSync(join(root, "src/clients/go/holdfast.go"), join(folder, "holdfast/holdfast.go"));
  writeFileSync(join(folder, "go.mod"), "module nightly\n\ngo 1.21\n");
}
