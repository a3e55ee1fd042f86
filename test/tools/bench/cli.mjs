// `npm run bench -- …` compiles the benchmark and runs it in this process, so that a single Ctrl-C shuts it
// down cleanly.
import { compile, root } from "../compile.mjs";
import { maybeDelaySyncs } from "../slow-disk.mjs";

maybeDelaySyncs();
compile("test/tools/bench/tsconfig.json");
const { main } = await import(
  new URL("../../.artifacts/bench/test/tools/bench/main.js", import.meta.url).href
);
process.exitCode = await main(process.argv.slice(2), root);
