/** Helpers for building Go programs that use src/clients/go. */
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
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

export const goModule = join(root, "src/clients/go");

/** Creates a Go module in `folder` that requires the client from this checkout. */
export function createGoProject(folder: string): void {
  const client = `require example.com/holdfast v0.0.0\n\nreplace example.com/holdfast => ${JSON.stringify(goModule)}`;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "go.mod"), `module nightly\n\ngo 1.21\n\n${client}\n`);
}
