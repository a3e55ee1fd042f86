// `npm run bench:history -- [ROUNDS] [SECONDS]` compiles the benchmark and runs `history-cost.ts`.
import { compile } from "../compile.mjs";

compile("test/tools/bench/tsconfig.json");
const { measureHistoryCost } = await import(
  new URL("../../.artifacts/bench/test/tools/bench/history-cost.js", import.meta.url).href
);
await measureHistoryCost(...process.argv.slice(2).map(Number));
