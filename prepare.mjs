/**
 * Builds a fresh clone when npm installs it from a git URL. Skips the build after `npm ci` (`npm start` and
 * the tests build what they need), during `npm pack` (`prepack` has already built), and if the compiler is
 * missing, as with `--omit=dev`.
 */
import { existsSync } from "node:fs";

const isSkipped = ["ci", "pack"].includes(process.env["npm_command"]);
// The published package contains this file, but not `build.mjs`.
if (!isSkipped && existsSync("node_modules/typescript") && existsSync("build.mjs"))
  await import("./build.mjs");
