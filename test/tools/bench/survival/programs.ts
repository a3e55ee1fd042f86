/** Builds the programs in holders/ against the libraries of a checkout. */
import { createHash } from "node:crypto";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { javaSourcesIn, quickStart } from "../../../interop/java/java.ts";
import { root } from "../../../support/root.ts";
import { cacheSecureContext } from "../load/independent.ts";
import { goEnvironment } from "../peers/etcd.ts";
import { artifacts, run } from "../peers/programs.ts";
import type { Command } from "../peers/system.ts";
import { clientJars } from "../peers/zookeeper.ts";
import type { ClientKind } from "./options.ts";

const sources = join(root, "test/tools/bench/survival/holders");

/** Returns the command that starts the program. */
export function buildProgram(kind: ClientKind, checkout: string): Command {
  const output = join(
    artifacts,
    `${kind}-${createHash("sha256").update(checkout).digest("hex").slice(0, 8)}`,
  );
  const library = join(checkout, "src/clients", kind);
  mkdirSync(output, { recursive: true });
  const script: Command = [
    process.execPath,
    fileURLToPath(new URL(`holders/${kind}.js`, import.meta.url)),
    checkout,
  ];
  switch (kind) {
    case "typescript": {
      // Only NODE_OPTIONS also reaches the renewal thread, which opens most of the connections.
      const preload = join(output, "preload.cjs");
      writeFileSync(preload, `const tls = require("node:tls");\n(${cacheSecureContext})();\n`);
      return ["env", `NODE_OPTIONS=--require ${JSON.stringify(preload)}`, ...script];
    }
    case "cli":
      return script;
    case "python":
      return ["env", `PYTHONPATH=${library}`, "python3", "-B", join(sources, "holders.py")];
    case "go": {
      // From 1.24 on, Go offers X25519MLKEM768. Otherwise a system's policy may select P-384, which costs more.
      const module = "example.com/holdfast";
      writeFileSync(
        join(output, "go.mod"),
        `module holders\ngo 1.24\nrequire ${module} v0.0.0\nreplace ${module} => "${library}"\n`,
      );
      return buildGo(kind, output, process.env);
    }
    case "etcd":
      return buildGo(kind, output, goEnvironment);
    case "java":
      return buildJava("Holders", output, javaSourcesIn(join(library, "src/main/java/com")), []);
    case "ZooKeeper":
      return buildJava("CuratorHolders", output, [], clientJars);
  }
}

function buildGo(folder: string, output: string, env: NodeJS.ProcessEnv): Command {
  copyFileSync(join(sources, folder, "main.go"), join(output, "main.go"));
  run(["env", "-C", output, "CGO_ENABLED=0", "go", "build", "main.go"], env);
  return [join(output, "main")];
}

function buildJava(
  name: string,
  output: string,
  library: readonly string[],
  jars: readonly string[],
): Command {
  const classPath = ["-cp", [output, ...jars].join(delimiter)];
  const options = [
    ...quickStart.map((option) => `-J${option}`),
    "-encoding",
    "UTF-8",
    "-Xlint:all,-path,-classfile",
    "-Werror",
  ];
  run(["javac", ...options, ...classPath, "-d", output, join(sources, `${name}.java`), ...library]);
  return ["java", ...quickStart, ...classPath, name];
}
