/** Tests which parts of NODE_OPTIONS the renewal thread inherits. */
import { expect, it } from "vitest";
import { stripPreloads } from "../../../../src/clients/typescript/session/preloads.ts";

it.each([
  ["", ""],
  ["-r a --require b --require=c --import d --loader=e --experimental-loader f", ""],
  ['--require "/a b/\\" c.js" --dns-result-order=ipv4first "--import=/d e"', "--dns-result-order=ipv4first"],
  ['--title "a --require b" --redirect-warnings=w', '--title "a --require b" --redirect-warnings=w'],
  [
    "--require /app/.pnp.cjs -r apm --loader /app/.pnp.loader.mjs",
    "--require /app/.pnp.cjs --loader /app/.pnp.loader.mjs",
  ],
])("the renewal thread reads %j as %j", (given, expected) => {
  expect(stripPreloads(given)).toBe(expected);
});
