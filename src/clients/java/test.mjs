/**
 * `node test.mjs [CLASS...]` runs the JUnit tests, by default all, against a node of this checkout, which must be
 * built. `JUNIT_CLASSPATH` locates JUnit 4 and Hamcrest, and `JAVA` selects the JVM.
 */
import { execFileSync, spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const project = fileURLToPath(new URL(".", import.meta.url));
const junit = process.env.JUNIT_CLASSPATH ?? "/usr/share/java/junit4.jar";
const quickStart = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];

function sourcesIn(folder) {
  const paths = fs.readdirSync(join(project, folder), { recursive: true });
  return paths.filter((path) => path.endsWith(".java")).sort();
}

const work = fs.mkdtempSync(join(tmpdir(), "holdfast-java-"));
try {
  const sources = sourcesIn("src").map((path) => join(project, "src", path));
  const options = ["--release", "11", "-encoding", "UTF-8", "-Xlint:all,-path", "-Werror", "-cp", junit];
  const javac = [...quickStart.map((option) => `-J${option}`), ...options, "-d", work, ...sources];
  execFileSync("javac", javac, { stdio: "inherit" });
  const all = sourcesIn("src/test/java")
    .filter((path) => path.endsWith("Test.java"))
    .map((path) => path.slice(0, -".java".length).replace(/[\\/]/g, "."));
  const hosts = join(work, "hosts");
  fs.writeFileSync(hosts, "");
  const java = [
    ...quickStart,
    // The common pool has its usual behavior only with more than two processors.
    "-XX:ActiveProcessorCount=4",
    `-Djdk.net.hosts.file=${hosts}`,
    "-Dsun.net.inetaddr.ttl=-1",
    `-Dholdfast.rules=${join(project, "../../../test/conformance/rules")}`,
    "-cp",
    [work, junit].join(delimiter),
    "org.junit.runner.JUnitCore",
    ...(process.argv.length > 2 ? process.argv.slice(2) : all),
  ];
  const env = { HOLDFAST_BIN: join(project, "../../../bin/holdfast.js"), ...process.env };
  process.exitCode = spawnSync(process.env.JAVA ?? "java", java, { env, stdio: "inherit" }).status ?? 1;
} finally {
  fs.rmSync(work, { recursive: true, force: true });
}
