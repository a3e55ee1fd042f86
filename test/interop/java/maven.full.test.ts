/** Builds the client with Maven and Debian's plugins. The hosted workflow does the same with Maven Central's. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { javaProject } from "./java.ts";

const repository = "/usr/share/maven-repo";

it.skipIf(!existsSync(`${repository}/org/apache/maven/plugins/maven-jar-plugin`))(
  "Maven builds the Java client's jar",
  () => {
    const { path, remove } = temporaryDirectory();
    onTestFinished(remove);
    cpSync(javaProject, path, { recursive: true, filter: (file) => basename(file) !== "target" });

    const args = ["--quiet", "--offline", `-Dmaven.repo.local=${repository}`, "-Pdebian", "package"];
    const { status, stdout } = spawnSync("mvn", args, { cwd: path, encoding: "utf8" });

    expect(status, stdout).toBe(0);
    const jar = readdirSync(join(path, "target")).find((name) => name.endsWith(".jar")) ?? "";
    expect(execFileSync("jar", ["-tf", join(path, "target", jar)], { encoding: "utf8" })).toContain(
      "/Holdfast.class",
    );
  },
);
