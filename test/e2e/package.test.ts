/**
 * Tests the package as users receive it: packed, installed into an empty project, then type-checked and run
 * against a real node.
 */
import { execFileSync, execSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Cluster } from "../support/cluster.ts";
import { expectPackageRuns, releaseFolder } from "./packed.ts";
import { startShortCluster } from "./run-harness.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly version: string;
  readonly dependencies: Readonly<Record<string, string>>;
};
const lockfile = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as {
  readonly packages: Readonly<Record<string, { readonly version: string; readonly dev?: boolean }>>;
};

let cluster: Cluster;
let directory: string;
/** A project in which the package is installed. */
let project: string;
let installed: string;

function npm(folder: string, ...args: readonly string[]): string {
  return execFileSync("npm", [...args, "--loglevel=error", "--no-audit", "--no-fund"], {
    cwd: folder,
    encoding: "utf8",
  });
}

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
  directory = mkdtempSync(join(tmpdir(), "holdfast-package-"));
  const file = join(releaseFolder(directory, "--no-archive"), `holdfast-${manifest.version}.tgz`);
  project = join(directory, "project");
  installed = join(project, "node_modules/holdfast");
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{"name":"user","version":"1.0.0","type":"module"}\n');
  npm(project, "install", "--engine-strict", "--offline", file);
});

afterAll(async () => {
  rmSync(directory, { recursive: true, force: true });
  await cluster.destroy();
});

it("the package installs without other packages or install scripts, and is smaller than 20 MB", () => {
  const files = readdirSync(installed, { recursive: true, encoding: "utf8" });
  const bytes = files.reduce((sum, name) => sum + statSync(join(installed, name)).size, 0);
  const published: unknown = JSON.parse(readFileSync(join(installed, "package.json"), "utf8"));

  expect(readdirSync(join(project, "node_modules")).filter((name) => !name.startsWith("."))).toEqual([
    "holdfast",
  ]);
  expect(published).not.toHaveProperty("scripts");
  expect(bytes).toBeLessThan(20_000_000);
});

/**
 * The lockfile keys (`node_modules/a/node_modules/b`) of the packages in the bundle, according to its source
 * maps.
 */
function bundledPaths(): readonly string[] {
  const maps = readdirSync(join(installed, "lib")).filter((name) => name.endsWith(".map"));
  const sources = maps.flatMap((name) => {
    const map = JSON.parse(readFileSync(join(installed, "lib", name), "utf8")) as { sources: string[] };
    return map.sources;
  });
  return [
    ...new Set(
      sources.flatMap((path) => /(?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+/.exec(path)?.[0].slice(0, -1) ?? []),
    ),
  ];
}

function packageName(path: string): string {
  return path.replace(/.*node_modules\//, "");
}

it("the package bundles every runtime dependency, and nothing that the lockfile marks as dev-only", () => {
  const paths = bundledPaths();

  expect(
    Object.keys(manifest.dependencies).filter((name) => !paths.includes(`node_modules/${name}`)),
  ).toEqual([]);
  expect(paths.filter((path) => lockfile.packages[path]?.dev)).toEqual([]);
});

it("the package's SBOM lists exactly the bundled packages", () => {
  const { components } = JSON.parse(readFileSync(join(installed, "lib/sbom.cdx.json"), "utf8")) as {
    readonly components: readonly { readonly name: string; readonly version: string }[];
  };
  const bundled = bundledPaths().map((path) => `${packageName(path)}@${lockfile.packages[path]?.version}`);

  expect(components.map(({ name, version }) => `${name}@${version}`).sort()).toEqual(
    [...new Set(bundled)].sort(),
  );
});

it("the package includes the licenses of all bundled packages", () => {
  const licenses = readFileSync(join(installed, "lib/LICENCES.txt"), "utf8");
  const packages = bundledPaths().map(packageName);

  expect(packages).toContain("fastify");
  expect(packages.filter((name) => !licenses.includes(`\n${name} `))).toEqual([]);
  expect(licenses).toContain("The LevelDB Authors");
});

/** Type-checks a program and the declarations that it imports. Returns the compiler's output. */
function typeCheck(program: string, moreOptions: Readonly<Record<string, unknown>>): string {
  writeFileSync(join(project, "example.ts"), program);
  const options = {
    strict: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    target: "ES2023",
    module: "NodeNext",
    noEmit: true,
    ...moreOptions,
  };
  writeFileSync(
    join(project, "tsconfig.json"),
    JSON.stringify({ compilerOptions: options, files: ["example.ts"] }),
  );
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  const { stdout } = spawnSync(process.execPath, [compiler, "-p", project], { encoding: "utf8" });
  return stdout;
}

it("the package contains its supporting files, including those that the README links to", () => {
  const readme = readFileSync(join(installed, "README.md"), "utf8");
  const linked = [...readme.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, path]) => path ?? "");

  expect(linked.length).toBeGreaterThan(10);
  const clients = [
    "src/clients/python/holdfast/__init__.py",
    "src/clients/go/holdfast.go",
    "src/clients/java/pom.xml",
  ];
  const needed = [...linked, ...clients, "docs/deploy/systemd/holdfast@.service", "docs/cluster.schema.json"];
  expect(needed.filter((path) => !existsSync(join(installed, path)))).toEqual([]);
});

it("the package's declarations type-check under the strictest compiler settings", () => {
  const example = readFileSync(join(root, "docs/examples/guarded-server.ts"), "utf8");

  expect(typeCheck(example, { types: ["node"], typeRoots: [join(root, "node_modules/@types")] })).toBe("");
});

it("the package type-checks without @types/node", () => {
  const program = `
    import { createHoldfast } from "holdfast";
    import { createTestCluster } from "holdfast/testing";
    export const made = [createHoldfast(), createTestCluster()];
  `;

  expect(typeCheck(program, { types: [] })).toBe("");
});

it("typesVersions maps every entry point for compilers that do not support `exports`", () => {
  const { exports, typesVersions } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    readonly exports: Readonly<Record<string, { readonly types?: string }>>;
    readonly typesVersions: { readonly "*": Readonly<Record<string, readonly string[]>> };
  };
  const entries = Object.entries(exports).filter(([name, { types }]) => name !== "." && types !== undefined);

  expect(typesVersions["*"]).toEqual(
    Object.fromEntries(entries.map(([name, { types }]) => [name.slice(2), [types]])),
  );
});

it("the installed package works as an ES module, with `require` and as a CLI", () =>
  expectPackageRuns(project, process.execPath, cluster));

/** For a git dependency, npm runs only `prepare` in a fresh clone. */
it.each([
  [
    "builds it when it is installed as a git dependency",
    { hasCompiler: true, command: "install", isBuilt: true },
  ],
  [
    "skips the build after `npm ci`, leaving it to `npm start`",
    { hasCompiler: true, command: "ci", isBuilt: false },
  ],
  [
    "succeeds without building if no compiler is installed",
    { hasCompiler: false, command: "install", isBuilt: false },
  ],
])("the prepare script in a git clone %s", (_what, { hasCompiler, command, isBuilt }) => {
  const clone = mkdtempSync(join(directory, "clone-"));
  for (const name of ["package.json", "prepare.mjs", "build.mjs", "tsconfig.json", "tsconfig.build.json"])
    copyFileSync(join(root, name), join(clone, name));
  if (hasCompiler) symlinkSync(join(root, "node_modules"), join(clone, "node_modules"));
  cpSync(join(root, "src"), join(clone, "src"), { recursive: true });
  const { scripts } = JSON.parse(readFileSync(join(clone, "package.json"), "utf8")) as {
    readonly scripts: { readonly prepare: string };
  };

  execSync(scripts.prepare, { cwd: clone, env: { ...process.env, npm_command: command } });

  expect(existsSync(join(clone, "lib/index.js"))).toBe(isBuilt);
});
