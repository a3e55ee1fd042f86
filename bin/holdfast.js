#!/usr/bin/env node
/**
 * The `holdfast` executable, which runs the built CLI. Written in plain JavaScript so that it can report a
 * missing build or an unsupported Node version. The whole file must parse on Node 12.
 */
import { createRequire } from "node:module";

// An `import` would also load the streams and the promise API.
const { existsSync } = createRequire(import.meta.url)("fs");
const program = new URL("../lib/main.js", import.meta.url);
const { node } = process.versions;
const [major, minor] = node.split(".").map(Number);

if (major < 20 || (major === 20 && minor < 19)) {
  const text = `Node.js 20.19 or newer is required, but this is ${node} (${process.execPath})`;
  process.stderr.write(`holdfast: ${text}\n`);
  process.exitCode = 78;
} else if (existsSync(program)) {
  // A node that has not read its configuration yet has nothing to reload.
  if (process.argv[2] === "server") process.on("SIGHUP", () => {});
  // Exit with 13 if `main` never settles, as Node does for top-level await, which Node 12 cannot parse.
  process.exitCode = 13;
  import(program.href)
    .then(({ main }) => main(process.argv.slice(2)))
    // Flush stdout, then exit explicitly so that idle connections do not keep the process alive.
    .then((code) => process.stdout.write("", () => process.exit(code)));
} else {
  process.stderr.write("holdfast: not built yet: run npm run build\n");
  process.exitCode = 78;
}
