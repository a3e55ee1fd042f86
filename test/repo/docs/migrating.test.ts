/**
 * docs/guides/migrating.md maps other lock libraries' APIs to Holdfast's. Checks that every Holdfast API name
 * in the guide exists.
 */
import { readFileSync } from "node:fs";
import type { Redis } from "ioredis";
import { Mutex } from "redis-semaphore";
import { expect, test } from "vitest";

const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
const library = ["holdfast", "hold", "errors"]
  .map((name) => read(`src/clients/typescript/${name}.ts`))
  .join("\n");
const run = ["commands/locks.declare", "options", "program"]
  .map((name) => read(`src/cli/${name}.ts`))
  .join("\n");

/**
 * Returns the code spans in one column of all tables. Column 1 is the other library's API, column 2 is
 * Holdfast's, and column 3, if present, is the Python client's.
 */
function codeIn(column: number): readonly string[] {
  const rows = read("docs/guides/migrating.md").matchAll(/^\| .* \| .* \|$/gm);
  return Array.from(rows, ([row]) => row.split("|")[column] ?? "")
    .flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)])
    .map(([, text]) => text ?? "");
}

const code = codeIn(2);
const flags = code.flatMap((text) => text.match(/--[a-z-]+/g) ?? []);
const names = code.flatMap((text) => [
  ...[...text.matchAll(/\b(?:holdfast|lock)\.(\w+)|\b(\w+): /g)].map(
    ([, member, option]) => member ?? option ?? "",
  ),
  ...(text.match(/^[a-z]+Ms$|^\w+Error$/) ?? []),
]);

test("the tables of docs/guides/migrating.md contain flags and API names to check", () => {
  expect([flags.length > 4, names.length > 25]).toEqual([true, true]);
});

test.each([...new Set(flags)])("%s in docs/guides/migrating.md is an option of `holdfast run`", (flag) => {
  expect(run).toMatch(new RegExp(`[" ]${flag}[" ]`));
});

test.each([...new Set(names)])("%s in docs/guides/migrating.md exists in the TypeScript client", (name) => {
  expect(library).toMatch(new RegExp(`\\b${name}\\b`));
});

const python = codeIn(3).flatMap((text) => [...text.matchAll(/\b(?:holdfast|lock)\.(\w+)|\b(\w+)=/g)]);

test.each([...new Set(python.map(([, member, option]) => member ?? option ?? ""))])(
  "%s in docs/guides/migrating.md exists in the Python client",
  (name) => {
    const source = ["_client", "_lock"]
      .map((file) => read(`src/clients/python/holdfast/${file}.py`))
      .join("");
    expect(source).toMatch(new RegExp(`def ${name}\\(|[(, ]${name}: `));
  },
);

test("the migration example reuses redis-semaphore's key as the lock name, so old and new code exclude each other", async () => {
  const keys: string[] = [];
  const redis = {
    set: async (key: string) => {
      keys.push(key);
      return "OK";
    },
  } as unknown as Redis;

  await new Mutex(redis, "a", { refreshInterval: 0 }).acquire();

  expect(code).toContain(`holdfast.lock("${keys[0]}")`);
});
