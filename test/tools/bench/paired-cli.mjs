// `npm run bench:paired -- history|proxied|CHECKOUT [ROUNDS] [SECONDS] [--clients N,…] [--via HOW] [--sync-delay MS]`
// runs `paired.ts`. With `--restart LOCKS`, it times the restart of a node that has this many locks instead.
import { compile } from "../compile.mjs";
import { maybeDelaySyncs } from "../slow-disk.mjs";

maybeDelaySyncs();
compile("test/tools/bench/tsconfig.json");
const { comparePaired } = await import(
  new URL("../../.artifacts/bench/test/tools/bench/paired.js", import.meta.url).href
);
await comparePaired(process.argv.slice(2));
