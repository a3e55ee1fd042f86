/**
 * Checks that package-lock.json contains every dependency of every entry. Otherwise `npm ci` fails on other
 * machines.
 */
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";

interface LockEntry {
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly resolved?: string;
  readonly deprecated?: string;
  readonly link?: boolean;
}

const lock = JSON.parse(readFileSync(new URL("../../package-lock.json", import.meta.url), "utf8")) as {
  packages: Record<string, LockEntry>;
};

function isLocked(from: string, name: string): boolean {
  for (let path = from; ; path = path.slice(0, path.lastIndexOf("node_modules/")).replace(/\/$/, "")) {
    const prefix = path === "" ? "" : `${path}/`;
    if (`${prefix}node_modules/${name}` in lock.packages) return true;
    if (path === "") return false;
  }
}

it("package-lock.json contains every dependency of every entry", () => {
  const missing: string[] = [];
  for (const [path, entry] of Object.entries(lock.packages)) {
    for (const name of Object.keys({ ...entry.dependencies, ...entry.optionalDependencies })) {
      if (!isLocked(path, name)) missing.push(`${path} needs ${name}`);
    }
  }
  expect(Object.keys(lock.packages).length).toBeGreaterThan(50);
  expect(missing).toEqual([]);
});

it("package-lock.json has no registry URLs and no deprecated packages", () => {
  const entries = Object.entries(lock.packages);
  expect(
    entries.filter(([, entry]) => entry.resolved !== undefined && !entry.link).map(([path]) => path),
  ).toEqual([]);
  expect(entries.filter(([, entry]) => entry.deprecated !== undefined).map(([path]) => path)).toEqual([]);
});
