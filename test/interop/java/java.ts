/** Helpers for building Java programs that use src/clients/java. */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { delimiter, join } from "node:path";
import { root } from "../../support/root.ts";

export const javaProject = join(root, "src/clients/java");

export const debianJar = (name: string): string => `/usr/share/java/${name}.jar`;

/** Spring 4.3, despite the names. */
export const debianSpring = [
  ...["aop", "beans", "context", "core", "expression"].map((part) => `spring3-${part}`),
  "commons-logging",
].map(debianJar);

/** JVM options for short-lived processes. */
export const quickStart = [
  "-XX:TieredStopAtLevel=1",
  "-XX:+UseSerialGC",
  "-Xshare:auto",
  "-XX:-UsePerfData",
] as const;

/** Returns why the Java client cannot be built on this machine, or undefined if it can. */
export function javaSkipReason(): string | undefined {
  const [, major] =
    /javac (\d+)/.exec(spawnSync("javac", ["--version"], { encoding: "utf8" }).stdout ?? "") ?? [];
  return Number(major) >= 11 ? undefined : "`javac` (11 or later) is not on the PATH";
}

export function javaSourcesIn(folder: string): readonly string[] {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return paths.filter((path) => path.endsWith(".java")).map((path) => join(folder, path));
}

/** Builds the client as a release does, and returns the path of its jar. */
export function buildJar(): string {
  const script = join(javaProject, "build.mjs");
  const inputs = [script, join(javaProject, "pom.xml"), ...javaSourcesIn(join(javaProject, "src/main"))];
  const folder = cached(inputs, (output) => execFileSync(process.execPath, [script, output]));
  return join(folder, readdirSync(folder).find((name) => /\d\.jar$/.test(name)) ?? "");
}

/** Compiles a program against the client's jar and other libraries, without warnings. Returns its class path. */
export function compileJava(sources: readonly string[], libraries: readonly string[] = []): string {
  const jar = buildJar();
  const jars = [jar, ...libraries].join(delimiter);
  // Debian's jars refer to optional jars and annotations that may not be installed, and change with its updates.
  const lint = libraries.length === 0 ? "-Xlint:all" : "-Xlint:all,-path,-classfile,-deprecation";
  const options = [...quickStart.map((option) => `-J${option}`), "--release", "11", "-encoding", "UTF-8"];
  const classes = cached([jar, ...sources], (output) =>
    execFileSync("javac", [...options, lint, "-Werror", "-cp", jars, "-d", output, ...sources]),
  );
  return [classes, jars].join(delimiter);
}

/** Like `compileJava`, for a driver that speaks JSON lines. */
export function compileDriver(source: string): string {
  return compileJava([source, join(root, "test/interop/java/com/example/holdfast/JsonLines.java")]);
}

/** Returns the folder that `build` has filled, now or in an earlier run with the same input files. */
function cached(inputs: readonly string[], build: (output: string) => unknown): string {
  const hash = createHash("sha256");
  for (const input of inputs) hash.update(readFileSync(input));
  const parent = join(root, "test/.artifacts/java");
  const folder = join(parent, hash.digest("hex").slice(0, 16));
  if (existsSync(folder)) return folder;
  mkdirSync(parent, { recursive: true });
  const output = mkdtempSync(join(parent, "building-"));
  try {
    build(output);
    if (!existsSync(folder)) renameSync(output, folder);
  } finally {
    rmSync(output, { recursive: true, force: true });
  }
  return folder;
}
