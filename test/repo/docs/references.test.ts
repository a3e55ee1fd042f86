/** The reference pages are generated from the code. `UPDATE=1` rewrites them. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../support/root.ts";
import { cliPage, runVariables } from "./references/cli.ts";
import { configurationPage } from "./references/configuration.ts";
import { errorsPage, reasons } from "./references/errors.ts";
import { endpointsPage } from "./references/http.ts";
import { logEventsPage, metricsPage } from "./references/monitoring.ts";

/**
 * Matches `pattern` against the TypeScript files under `folder`, and returns the distinct values of its first
 * capture group.
 */
function matchesIn(folder: string, pattern: RegExp): readonly string[] {
  const found = readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .flatMap((name) => [...readFileSync(join(root, folder, name), "utf8").matchAll(pattern)]);
  return [...new Set(found.map(([, text = ""]) => text))];
}

it.each([
  ["cli.md", cliPage],
  ["configuration-keys.md", configurationPage],
  ["errors.md", errorsPage],
  ["http-endpoints.md", endpointsPage],
  ["log-events.md", logEventsPage],
  ["metrics.md", metricsPage],
])("docs/reference/%s matches the code", (name, generate) => {
  const path = join(root, "docs/reference", name);
  if (process.env["UPDATE"] === "1") writeFileSync(path, generate());

  expect(readFileSync(path, "utf8")).toBe(generate());
});

it("the references list every environment variable in the source", () => {
  const pages = cliPage() + configurationPage();
  const variables = matchesIn("src", /\b(HOLDFAST_[A-Z_]*[A-Z])\b/g);

  expect(variables.length).toBeGreaterThan(20);
  expect(variables.filter((name) => !pages.includes(`| \`${name}\` |`))).toEqual([]);
});

it("the CLI reference lists exactly the environment variables that `holdfast run` sets", () => {
  expect(matchesIn("src/cli/run", /^ +(HOLDFAST_[A-Z_]+): /gm).toSorted()).toEqual(
    Object.keys(runVariables).sort(),
  );
});

it("the error reference lists every `reason` that appears as a literal in the server code", () => {
  const listed = Object.values(reasons).flatMap(Object.keys);
  const written = [
    ...matchesIn("src/server/frontend", /(?:\breason: |unauthenticated\(\s*)"([^"]+)"/g),
    ...matchesIn("src/core/raft", /kind: "refused", reason: "([^"]+)"/g),
  ];

  expect(written.length).toBeGreaterThan(15);
  expect(written.filter((reason) => !listed.includes(reason))).toEqual([]);
});
