// `npm run bench:paired -- history|proxied|CHECKOUT [ROUNDS] [SECONDS] [--clients N] [--via HOW]` runs `paired.ts`.
import { compile } from "../compile.mjs";

compile("test/tools/bench/tsconfig.json");
const { comparePaired } = await import(
  new URL("../../.artifacts/bench/test/tools/bench/paired.js", import.meta.url).href
);
await comparePaired(process.argv.slice(2));
