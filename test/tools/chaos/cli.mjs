// `npm run chaos -- …` compiles the chaos test and runs it in this process, so that a single Ctrl-C shuts it
// down cleanly.
import { compile, root } from "../compile.mjs";

compile("test/tools/chaos/tsconfig.json");
const { main } = await import(
  new URL("../../.artifacts/chaos-build/test/tools/chaos/main.js", import.meta.url).href
);
process.exitCode = await main(process.argv.slice(2), root);
