/** The recipes for frameworks are excerpts of the applications that test/interop/applications deploys. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { readManual } from "../../support/manual.ts";
import { root } from "../../support/root.ts";

const unindented = (code: string): string => code.replace(/^[ \t]+/gm, "");

it("each recipe matches the example application that it quotes", () => {
  const excerpts = [...readManual("").matchAll(/<!-- from (\S+) -->\n```\w+\n([^]*?)```/g)];

  expect(new Set(excerpts.map(([, file]) => file)).size).toBeGreaterThanOrEqual(7);
  for (const [, file = "", code = ""] of excerpts)
    expect(unindented(readFileSync(join(root, "docs", file), "utf8"))).toContain(unindented(code));
});
