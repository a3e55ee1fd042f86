// `npm run bench -- …` compiles the benchmark and runs it, in a new network namespace if that is possible.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { compile } from "../compile.mjs";
import { maybeDelaySyncs } from "../slow-disk.mjs";

maybeDelaySyncs();
compile("test/tools/bench/tsconfig.json");
const built = new URL("../../.artifacts/bench/test/tools/bench/", import.meta.url);
const { findIsolation } = await import(new URL("testbed/network.js", built).href);
const [program, ...args] = [
  ...(findIsolation() ?? []),
  process.execPath,
  fileURLToPath(new URL("main.js", built)),
];
const child = spawn(program, [...args, ...process.argv.slice(2)], { stdio: "inherit" });
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill(signal));
child.on("exit", (code) => process.exit(code ?? 1));
