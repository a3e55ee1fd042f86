/** Checks that the event table in docs/reference/run.md lists exactly the events that `holdfast run` emits. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../support/root.ts";

const read = (path: string): string => readFileSync(join(root, path), "utf8");
const folder = "src/cli/run";
const sources = [
  ...readdirSync(join(root, folder)).map((name) => join(folder, name)),
  "src/cli/commands/run.ts",
].map(read);
const [, table = ""] = read("docs/reference/run.md").split("## Events of `--json`\n");
const events = [...table.matchAll(/^\| (`[^|]+) \|/gm)].flatMap(([, cell = ""]) =>
  [...cell.matchAll(/`([a-z-]+)`/g)].map(([, name]) => name),
);

it("docs/reference/run.md lists every event that `holdfast run` emits", () => {
  const reported = sources.flatMap((text) =>
    [...text.matchAll(/\.(?:info|warn|hint|note)\(\s*"([a-z-]+)"/g)].map(([, name]) => name),
  );

  expect(reported.length).toBeGreaterThan(15);
  expect(events).toEqual(expect.arrayContaining(reported));
});

it.each(events)("the documented event %s is emitted by `holdfast run`", (event) => {
  expect(sources.join("\n")).toContain(`"${event}"`);
});
