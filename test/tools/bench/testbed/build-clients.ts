/** Builds the programs in load/, traffic/ and holders/ against the libraries of a checkout, once per run. */
import { createHash } from "node:crypto";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { javaSourcesIn, quickStart } from "../../../interop/java/java.ts";
import { root } from "../../../support/root.ts";
import { cacheSecureContext } from "../holders/independent.ts";
import type { Settings } from "../settings.ts";
import { goEnvironment } from "../systems/etcd.ts";
import { clientJars } from "../systems/zookeeper.ts";
import { type CommandLine, java, run } from "./programs.ts";

export type BenchClient = Settings["client"] | "etcd" | "ZooKeeper" | "http";
type Folder = "load" | "traffic" | "holders";

const sources = join(root, "test/tools/bench");
const javaClasses = { load: "JavaLoad", traffic: "JavaTraffic", holders: "Holders" };
const built = new Map<string, CommandLine>();

export function clientOf({ system, client }: Settings): BenchClient {
  return system === "Holdfast" ? client : system === "Redis" ? "redis" : system;
}

/** Returns the command that starts the program. */
export function buildClient(folder: Folder, client: BenchClient, settings: Settings): CommandLine {
  const checkout = settings.clientBuild || settings.build;
  const name = `${folder}-${client}-${createHash("sha256").update(checkout).digest("hex").slice(0, 8)}`;
  const output = join(root, "test/.artifacts/bench-clients", name);
  mkdirSync(output, { recursive: true });
  const command = built.get(name) ?? build(folder, client, checkout, output);
  built.set(name, command);
  return command;
}

function build(folder: Folder, client: BenchClient, checkout: string, output: string): CommandLine {
  const isHolders = folder === "holders";
  const library = join(checkout, "src/clients", client);
  const script = fileURLToPath(new URL(`../${folder}/${isHolders ? client : "main"}.js`, import.meta.url));
  switch (client) {
    case "typescript": {
      // Only NODE_OPTIONS also reaches the renewal thread, which opens most of the connections.
      const preload = join(output, "preload.cjs");
      writeFileSync(preload, `const tls = require("node:tls");\n(${cacheSecureContext})();\n`);
      return ["env", `NODE_OPTIONS=--require ${JSON.stringify(preload)}`, process.execPath, script, checkout];
    }
    case "cli":
      return [process.execPath, script, checkout];
    case "redis":
      return [process.execPath, script];
    case "python":
      return ["env", `PYTHONPATH=${library}`, "python3", "-B", join(sources, folder, `${folder}.py`)];
    case "go": {
      // From 1.24 on, Go offers X25519MLKEM768. Otherwise a system's policy may select P-384, which costs more.
      const module = "example.com/holdfast";
      writeFileSync(
        join(output, "go.mod"),
        `module clients\ngo 1.24\nrequire ${module} v0.0.0\nreplace ${module} => "${library}"\n`,
      );
      return buildGo(
        isHolders ? ["holders/go/main.go"] : [`${folder}/go/main.go`, `${folder}/go/holdfast.go`],
        output,
        process.env,
      );
    }
    case "http": {
      writeFileSync(join(output, "go.mod"), "module clients\ngo 1.24\n");
      const files = ["main", "http", "pool", "dialects"].map((name) => `traffic/go/${name}.go`);
      return buildGo(files, output, process.env);
    }
    case "etcd":
      return buildGo(
        isHolders ? ["holders/etcd/main.go"] : [`${folder}/go/main.go`, `${folder}/go/etcd.go`],
        output,
        goEnvironment,
      );
    case "java": {
      const jsonLines = join(root, "test/interop/java/com/example/holdfast/JsonLines.java");
      const files = [jsonLines, ...javaSourcesIn(join(library, "src/main/java/com"))];
      return buildJava(`${folder}/${javaClasses[folder]}`, output, files, []);
    }
    case "ZooKeeper":
      return buildJava(isHolders ? "holders/CuratorHolders" : "load/ZooKeeperLoad", output, [], clientJars);
  }
}

function buildGo(files: readonly string[], output: string, env: NodeJS.ProcessEnv): CommandLine {
  for (const file of files) copyFileSync(join(sources, file), join(output, basename(file)));
  run(["env", "-C", output, "CGO_ENABLED=0", "go", "build", ...files.map((file) => basename(file))], env);
  return [join(output, "main")];
}

function buildJava(
  main: string,
  output: string,
  library: readonly string[],
  jars: readonly string[],
): CommandLine {
  const classPath = ["-cp", [output, ...jars].join(delimiter)];
  // Debian's manifests list optional jars that are not installed, which the `path` category reports.
  const checks = ["-encoding", "UTF-8", "-Xlint:all,-path,-classfile", "-Werror"];
  const options = [...quickStart.map((option) => `-J${option}`), ...checks, ...classPath, "-d", output];
  run(["javac", ...options, join(sources, `${main}.java`), ...library]);
  return [...java, ...classPath, basename(main)];
}
