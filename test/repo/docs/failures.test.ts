/** Checks that the exit code table in docs/operations/troubleshooting.md lists the CLI's exit codes, in order. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { exitCodes } from "../../../src/cli/exit-codes.ts";
import { root } from "../../support/root.ts";

it("docs/operations/troubleshooting.md explains every exit code", () => {
  const page = readFileSync(join(root, "docs/operations/troubleshooting.md"), "utf8");
  const [, section = ""] = /## Exit codes\n([^]*?)\n## /.exec(page) ?? [];
  const documented = [...section.matchAll(/^\| ([\d, ]+) \|/gm)].flatMap(([, cell = ""]) =>
    cell.split(",").map(Number),
  );

  expect(documented).toEqual(Object.values(exitCodes));
});
