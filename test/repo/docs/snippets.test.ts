/** Compiles the TypeScript in the manual that is not a file in docs/examples: inline calls, and short blocks. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { blocksIn, migrationRows, readManual, spansIn } from "../../support/manual.ts";
import { root } from "../../support/root.ts";

const prelude = `
import { readFileSync } from "node:fs";
import * as library from "holdfast";
import { createHoldfast } from "holdfast";
import { createFenceGuard, createMemoryFenceStore, fenced, type FenceStore } from "holdfast/fencing";
import { Redis } from "ioredis";
declare const holdfast: library.Holdfast, lock: library.Lock, term: library.Term, redis: Redis;
declare const name: string, key: string, text: string, presented: string, work: () => void;
declare const store: FenceStore, keys: any, Redlock: any, redlock: any;
type Option = keyof library.HoldfastOptions | keyof library.LockOptions;`;

/** Returns the snippets that do not compile, with their errors. */
function compile(snippets: readonly string[]): Record<string, string> {
  mkdirSync(join(root, "test/.artifacts"), { recursive: true });
  const folder = mkdtempSync(join(root, "test/.artifacts/snippets-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [i, snippet] of snippets.entries()) {
    // Prose writes `method()` for a method, whatever its parameters.
    const code = snippet.replace("=> …", "=> work()").replace("…", "work").replace(/\(\)$/, "");
    writeFileSync(join(folder, `${i}.ts`), `${prelude}\n{ ${code}; }`);
  }
  const compilerOptions = {
    noUnusedLocals: false,
    noUnusedParameters: false,
    exactOptionalPropertyTypes: false,
  };
  const project = { extends: join(root, "tsconfig.json"), compilerOptions, include: ["*.ts"] };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(project));
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  const { stdout } = spawnSync(process.execPath, [compiler], { cwd: folder, encoding: "utf8" });
  return Object.fromEntries(
    [...stdout.matchAll(/^(\d+)\.ts.*/gm)].map(([error, i]) => [snippets[Number(i)], error]),
  );
}

it("the manual's TypeScript compiles, unlike a wrong method or option", () => {
  const tables = ["Web Locks", "redlock", "redis-semaphore", "etcd3", "etcdctl", "Equivalents", "Postgres"];
  const mapped = tables.flatMap((heading) => migrationRows(heading).flatMap((cells) => cells[1] ?? []));
  const migration = readManual("guides/migrating.md");
  const prose = readManual("guides/", "reference/typescript.md").replace(migration, () =>
    migration.replace(/^\|.*/gm, ""),
  );
  const snippets = [
    ...[...mapped, ...spansIn(prose)].filter((span) =>
      /(^|await | of )(holdfast|lock|term)\.\w|^(createHoldfast|createFenceGuard|fenced)\(/.test(span),
    ),
    ...mapped.filter((span) => /^\w+Ms$/.test(span)).map((option) => `"${option}" satisfies Option`),
    ...mapped.filter((span) => /^\w+Error$/.test(span)).map((error) => `library.${error}`),
    ...blocksIn(readManual("reference/redis.md"), "ts"),
  ];
  const wrong = ['holdfast.acquire("planted")', 'holdfast.lock("planted", { shared: true })'];

  const errors = compile([...new Set(snippets), ...wrong]);

  expect(snippets.length).toBeGreaterThan(50);
  expect(errors).toEqual(Object.fromEntries(wrong.map((snippet) => [snippet, expect.any(String)])));
});
