// `npm run bench:survival -- …` compiles `survival/main.ts` and runs it in a new network namespace.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { compile } from "../compile.mjs";

compile("test/tools/bench/tsconfig.json");
const built = new URL("../../.artifacts/bench/test/tools/bench/", import.meta.url);
const { findIsolation } = await import(new URL("peers/network.js", built).href);
const [unshare, ...options] = findIsolation() ?? [];
if (unshare === undefined) throw new Error("this benchmark needs Linux network namespaces and iproute2");
const main = fileURLToPath(new URL("survival/main.js", built));
const child = spawn(unshare, [...options, process.execPath, main, ...process.argv.slice(2)], {
  stdio: "inherit",
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => child.kill(signal));
child.on("exit", (code) => process.exit(code ?? 1));
