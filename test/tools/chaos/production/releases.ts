/** Installs release files as a user would, and builds the applications against them. */
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { present } from "../../../../src/base/assert.ts";
import { checkOut } from "../../../compat/checkout.ts";
import { quickStart } from "../../../interop/java/java.ts";
import { root } from "../../../support/root.ts";
import type { Build } from "../members.ts";

/** The release that a run upgrades from, 0.8.0. */
export const previousCommit = "f7805f28";
export const languages = ["typescript", "python", "go", "java", "cli"] as const;
export type Language = (typeof languages)[number];
export const memoryLimitMiB = 512;
export const applications = join(root, "test/tools/chaos/production/applications");

export interface Installation {
  /** The applications' working directory. */
  readonly directory: string;
  readonly server: Build;
  readonly commands: Readonly<Record<Language | "crowd" | "traffic" | "pollers", readonly string[]>>;
}

/** `release` is a commit, a folder of release files, or undefined for this checkout. */
export async function install(release: string | undefined, directory: string): Promise<Installation> {
  const files = await releaseFilesOf(release);
  const fileOf = (pattern: RegExp): string =>
    join(
      files,
      present(
        readdirSync(files).find((name) => pattern.test(name)),
        `a file ${pattern} in ${files}`,
      ),
    );
  mkdirSync(directory);
  for (const name of [
    "application.mjs",
    "application.py",
    "application.go",
    "Application.java",
    "shell.mjs",
    "crowd.go",
  ])
    cpSync(join(applications, name), join(directory, name));
  const traffic = ["main.go", "holdfast.go"];
  for (const name of traffic) cpSync(join(root, "test/tools/bench/traffic/go", name), join(directory, name));
  writeFileSync(join(directory, "package.json"), "{}");
  const module = "example.com/holdfast";
  writeFileSync(
    join(directory, "go.mod"),
    `module application\ngo 1.21\nrequire ${module} v0.0.0\nreplace ${module} => ./node_modules/holdfast/src/clients/go\n`,
  );
  const classPath = `${fileOf(/\d\.jar$/)}:.`;
  await run(directory, "npm", "install", "--offline", "--no-audit", fileOf(/\.tgz$/));
  await run(directory, "python3", "-m", "zipfile", "-e", fileOf(/\.whl$/), ".");
  for (const source of ["application.go", "crowd.go"]) {
    await run(directory, "go", "build", "-trimpath", source);
    await run(directory, "go", "vet", "-trimpath", source);
  }
  await run(directory, "go", "build", "-trimpath", "-o", "traffic", ...traffic);
  await run(directory, "javac", "-Xlint:all", "-Werror", "-cp", classPath, "Application.java");
  return {
    directory,
    server: {
      program: join(directory, "node_modules/holdfast/bin/holdfast.js"),
      // As under a service manager. Otherwise one snapshot process gets as much CPU time as all nodes together.
      hasOwnSession: true,
      ...memoryOptions(memoryLimitMiB),
    },
    commands: {
      typescript: [process.execPath, "application.mjs"],
      python: ["python3", "application.py"],
      go: ["./application"],
      crowd: ["./crowd"],
      traffic: ["./traffic"],
      pollers: [process.execPath, join(applications, "pollers.mjs")],
      java: [
        "java",
        ...quickStart,
        "-Xmx48m",
        "-XX:+ExitOnOutOfMemoryError",
        "-cp",
        classPath,
        "Application",
      ],
      cli: [process.execPath, "shell.mjs"],
    },
  };
}

export function memoryOptions(limitMiB: number): Pick<Build, "nodeOptions" | "environment"> {
  return {
    // What Node.js derives from a container's limit.
    nodeOptions: [`--max-old-space-size=${limitMiB / 2}`],
    environment: { HOLDFAST_NODE_MEMORY_BYTES: String(limitMiB * 2 ** 20) },
  };
}

async function releaseFilesOf(release: string | undefined): Promise<string> {
  // `.ci/run` builds the release files once.
  if (release === undefined) return process.env["TEST_RELEASE"] || build(root);
  if (existsSync(release)) return resolve(release);
  const commit = await run(root, "git", "rev-parse", "--verify", `${release}^{commit}`);
  const cache = join(root, "test/.artifacts/releases", commit);
  if (existsSync(cache)) return cache;
  const sources = checkOut(commit);
  try {
    cpSync(await build(sources), cache, { recursive: true });
  } finally {
    rmSync(sources, { recursive: true });
  }
  return cache;
}

async function build(sources: string): Promise<string> {
  await run(sources, process.execPath, "release.mjs", "--no-archive");
  return join(sources, "release");
}

async function run(cwd: string, command: string, ...args: readonly string[]): Promise<string> {
  const env = { ...process.env, GOTOOLCHAIN: "local", GOPROXY: "off", CGO_ENABLED: "0" };
  return (await promisify(execFile)(command, args, { cwd, env })).stdout.trim();
}
