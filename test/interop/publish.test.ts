/** Checks the workflows, and the steps of `.ci/publish` that need no registry. kubernetes/pods.full.test.ts runs the others. */
import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { root } from "../support/root.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../support/temporary-directory.ts";
import { find } from "./programs.ts";

it.skipIf(find("actionlint") === undefined)("the workflows pass actionlint", () => {
  const cwd = join(root, ".github/workflows");

  expect(execFileSync("actionlint", readdirSync(cwd), { cwd, encoding: "utf8" })).toBe("");
});

describe(".ci/publish", () => {
  let temporary: TemporaryDirectory;
  const shell = (script: string): string =>
    execFileSync("bash", ["-ec", script], { cwd: temporary.path, encoding: "utf8", stdio: "pipe" });
  const collect = (): string => shell(".ci/publish collect registry.example/Owner/Locks out x64 arm64");
  const build = (architecture: string, sbom = "same"): string =>
    shell(`mkdir -p ${architecture}; cd ${architecture}; rm -f SHA256SUMS
      touch holdfast-1.2.3{.tgz,-linux-${architecture}.tar.gz} holdfast_client-1.2.3.tar.gz
      echo ${sbom} > holdfast-1.2.3.cdx.json
      tar -czf chart-holdfast-1.2.3.tar.gz -C .. holdfast
      sha256sum * > SHA256SUMS`);

  beforeEach(() => {
    temporary = temporaryDirectory();
    cpSync(join(root, ".ci"), join(temporary.path, ".ci"), { recursive: true });
    cpSync(join(root, "docs/deploy/helm"), join(temporary.path, "holdfast"), { recursive: true });
    writeFileSync(join(temporary.path, "package.json"), '{"version":"1.2.3"}');
    writeFileSync(join(temporary.path, "CHANGELOG.md"), "## 1.2.3 of today\n### Added\nnew\n## 1.2.2\nold\n");
    build("x64");
    build("arm64");
  });

  afterEach(() => temporary.remove());

  it("collects both archives and a chart that names the image, with their checksums", () => {
    collect();

    expect(
      shell("cd out; sha256sum --check SHA256SUMS")
        .match(/^[^:\n]+/gm)
        ?.sort(),
    ).toEqual([
      "chart-holdfast-1.2.3.tar.gz",
      "holdfast-1.2.3-linux-arm64.tar.gz",
      "holdfast-1.2.3-linux-x64.tar.gz",
      "holdfast-1.2.3.cdx.json",
      "holdfast-1.2.3.tgz",
      "holdfast_client-1.2.3.tar.gz",
    ]);
    expect(shell("tar -xzOf out/chart-*.tar.gz holdfast/values.yaml")).toContain(
      "\nimage: registry.example/owner/locks:1.2.3\n",
    );
  });

  it("rejects a damaged file, and archives with different versions of Node.js", () => {
    shell("echo damage >> arm64/*-arm64.tar.gz");
    expect(collect).toThrow("did NOT match");

    build("arm64", "other");
    expect(collect).toThrow("different SBOMs");
  });

  it("prints only this version's notes", () => {
    expect(shell(".ci/publish notes")).toBe("### Added\nnew\n");
  });

  it("accepts only this version's tag, on Node.js 24 and with notes", () => {
    const check = (tag: string, node: string) => () =>
      shell(
        `node() { [ $1 = --version ] && echo ${node} || command node "$@"; }; export -f node; .ci/publish check ${tag}`,
      );

    expect(check("v1.2.3", "v24.1.0")).not.toThrow();
    expect(check("v1.2.4", "v24.1.0")).toThrow("needs v1.2.3");
    expect(check("v1.2.3", "v20.20.0")).toThrow("Use Node.js 24");
    shell("echo '## Unreleased' > CHANGELOG.md");
    expect(check("v1.2.3", "v24.1.0")).toThrow("no section");
  });
});
