// `npm run bench:history -- [queries [DAYS] | names [COUNT]]` runs `history.ts`.
import { compile } from "../compile.mjs";

compile("test/tools/bench/tsconfig.json");
const { benchHistory } = await import(
  new URL("../../.artifacts/bench/test/tools/bench/history.js", import.meta.url).href
);
await benchHistory(process.argv.slice(2));
