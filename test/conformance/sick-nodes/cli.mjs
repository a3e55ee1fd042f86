// `npm run sick-nodes -- …` builds the product and the runner, and runs the latter in this process.
import { execFileSync } from "node:child_process";
import { compile, root } from "../../tools/compile.mjs";

// `.ci/run` builds once for all stages.
if (!process.env.TEST_BUILT) execFileSync(process.execPath, ["build.mjs"], { cwd: root, stdio: "inherit" });
compile("test/conformance/sick-nodes/tsconfig.json");

// The nodes and clients get no settings of the user's, and do not spend their start on parsing further CAs.
for (const name of Object.keys(process.env))
  if (/^(HOLDFAST_|NODE_EXTRA_CA_CERTS$)/.test(name)) delete process.env[name];

const { main } = await import(
  new URL("../../.artifacts/sick-nodes-build/test/conformance/sick-nodes/main.js", import.meta.url).href
);
const code = await main(process.argv.slice(2));
// Cells that hung may have left timers behind.
process.stdout.write("", () => process.exit(code));
