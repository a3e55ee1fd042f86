/**
 * Checks that the last release's commands, exit codes, routes, metrics and cluster file keys still exist. They
 * must also accept the same inputs and return the same outputs as before, except for the listed breaks.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { breakingChangesOf } from "./breaking-changes.ts";
import { listedBreaks, recordedPath } from "./breaks.ts";
import { currentSurface, type Surface } from "./surface.ts";

const current = currentSurface();

test("the current build breaks the public interface of the last release only as listed", () => {
  const recorded = JSON.parse(readFileSync(recordedPath("surface.json"), "utf8")) as Surface;

  expect(breakingChangesOf(recorded, current).toSorted()).toEqual(listedBreaks("surface"));
});

const acquire = "POST /v1/locks/{name}:acquire";
const { "holdfast run": run, "holdfast release": release } = current.commands;
const { [acquire]: route } = current.routes;
const { HeldClaim: held } = current.schemas;
/** A small subset of the public interface, which is quick to compare. */
const subset = {
  ...current,
  commands: { run, release },
  routes: { [acquire]: route },
  schemas: { held },
} as Surface;

/** Returns a copy of the subset with `value` at `path`. Deletes the key if `value` is undefined. */
function changedAt(path: readonly string[], value: unknown): Surface {
  const copy = structuredClone(subset) as unknown as Record<string, unknown>;
  const parent = path.slice(0, -1).reduce((at, key) => at[key] as Record<string, unknown>, copy);
  const last = path.at(-1) ?? "";
  expect(parent).toHaveProperty([last]);
  if (value === undefined) delete parent[last];
  else parent[last] = value;
  return copy as unknown as Surface;
}

const options = ["commands", "run", "options"];
const responses = ["routes", acquire, "answers"];
const body = ["routes", acquire, "body", "schema"];
const fields = [...body, "properties"];
const timing = ["clusterFile", "properties", "timing", "properties"];

test.each<[path: readonly string[], value: unknown, message: string]>([
  [["commands", "run"], undefined, "run was removed"],
  [[...options, "--label"], undefined, "run --label was removed"],
  [[...options, "--nonblock", "short"], "-N", "the short flag of run --nonblock changed from -n to -N"],
  [[...options, "--if-held", "choices"], ["fail"], "run --if-held: skip was removed"],
  [["commands", "release", "operands", "0", "required"], true, "release <claim> is now required"],
  [["exitCodes", "lost"], 91, "exit code lost changed from 90 to 91"],
  [[...responses, "202"], undefined, `${acquire}, 202 was removed`],
  [[...responses, "423", "codes"], ["locked"], `${acquire}, 423: the code wait-timeout was removed`],
  [[...fields, "owner"], undefined, `${acquire}, body.owner was removed`],
  [[...fields, "mode", "enum"], ["exclusive"], `${acquire}, body.mode: shared was removed`],
  [
    [...fields, "waitMs", "type"],
    "string",
    `the type of ${acquire}, body.waitMs changed from integer to string`,
  ],
  [[...fields, "owner", "maxLength"], 64, `maxLength of ${acquire}, body.owner changed from 128 to 64`],
  [[...body, "required"], ["owner"], `${acquire}, body.owner is now required`],
  [["schemas", "held", "properties", "fence"], undefined, "held.fence was removed"],
  [["schemas", "held", "required"], [], "held.fence is now optional"],
  [["errors", "locked", "status"], 409, "the status of error locked changed from 423 to 409"],
  [["metrics", "holdfast_claims", "labels"], [], "holdfast_claims: the label state was removed"],
  [[...timing, "tickMs"], undefined, "cluster file.timing.tickMs was removed"],
])("setting %j to %j is reported as a breaking change", (path, value, message) => {
  const changed = changedAt(path, value);

  expect(breakingChangesOf(subset, changed)).toContain(message);
  // Compared in the opposite direction, the removal becomes an addition, which is compatible.
  if (value === undefined) expect(breakingChangesOf(changed, subset)).toEqual([]);
});

test("widening a request pattern is compatible, but narrowing it is a breaking change", () => {
  const breakingChangesWith = (pattern: string) =>
    breakingChangesOf(subset, changedAt([...fields, "claimId", "pattern"], pattern));

  expect(breakingChangesWith("^[A-Za-z0-9._~-]{1,99}$")).toEqual([]);
  expect(breakingChangesWith("^[a-z0-9]{1,64}$")).toHaveLength(1);
});
