/**
 * `node build.mjs DIRECTORY` writes the jar, the sources jar and the POM. It needs only `javac` and `jar`.
 * The same sources and JDK give byte-identical files.
 */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const project = fileURLToPath(new URL(".", import.meta.url));
const output = resolve(process.argv[2] ?? join(project, "target"));
const [, version] = /<version>(.*?)</.exec(fs.readFileSync(join(project, "pom.xml"), "utf8"));
const base = join(output, `holdfast-client-${version}`);
/** The time that npm gives to the files in a package. */
const fileTime = new Date("1985-10-26T08:15:00Z");

function filesIn(folder) {
  const paths = fs.readdirSync(folder, { recursive: true });
  return paths.filter((path) => fs.statSync(join(folder, path)).isFile()).sort();
}

function run(tool, cwd, ...args) {
  const quickStart = ["-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC"];
  const env = { ...process.env, TZ: "UTC" };
  execFileSync(tool, [...quickStart, ...args], { cwd, env, stdio: ["ignore", 2, 2] });
}

/** Supplies its own manifest, because the one that `jar` generates has the current time. */
function pack(folder, file, ...attributes) {
  const contents = filesIn(folder);
  const [manifest, license] = ["META-INF/MANIFEST.MF", "META-INF/LICENSE"];
  fs.mkdirSync(join(folder, "META-INF"));
  fs.writeFileSync(join(folder, manifest), ["Manifest-Version: 1.0", ...attributes, "", ""].join("\r\n"));
  fs.copyFileSync(join(project, "LICENSE"), join(folder, license));
  const entries = [manifest, license, ...contents];
  for (const entry of entries) fs.utimesSync(join(folder, entry), fileTime, fileTime);
  run("jar", folder, "--create", "--no-manifest", "--file", file, ...entries);
}

const work = fs.mkdtempSync(join(tmpdir(), "holdfast-java-"));
try {
  const [sources, classes] = [join(work, "sources"), join(work, "classes")];
  fs.cpSync(join(project, "src/main/java"), sources, { recursive: true });
  const options = ["--release", "11", "-g", "-encoding", "UTF-8", "-Xlint:all", "-Werror"];
  run("javac", sources, ...options, "-d", classes, ...filesIn(sources));
  fs.mkdirSync(output, { recursive: true });
  const attributes = ["Automatic-Module-Name: com.example.holdfast", `Implementation-Version: ${version}`];
  pack(classes, `${base}.jar`, ...attributes);
  pack(sources, `${base}-sources.jar`);
  fs.copyFileSync(join(project, "pom.xml"), `${base}.pom`);
} finally {
  fs.rmSync(work, { recursive: true, force: true });
}
