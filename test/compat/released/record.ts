/**
 * Writes a release's recording. `surface.json` contains the release's commands, routes and metrics. `types` and
 * `programs` contain its type declarations and documentation examples. Both compile against the current
 * sources unless there is a breaking change. `data` contains the files written by a cluster running the
 * release. `used.json` contains the responses and CLI output produced from those files. `cluster`
 * contains a stopped three-node cluster. `clients`, `java.txt` and `chart` contain the surfaces of the other
 * clients and of the Helm chart.
 */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { present } from "../../../src/base/assert.ts";
import { buildJar } from "../../interop/java/java.ts";
import { surfaceOf } from "../../interop/java/surface.ts";
import { chartSurface, goSurface, pythonSurface } from "../../interop/surfaces.ts";
import { program } from "../../support/root.ts";
import { recordCluster, recordData, statePaths } from "./record-data.ts";
import { currentSurface } from "./surface.ts";
import { use } from "./use.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** Throws if the sources differ from `commit`, or if the commit is already recorded. */
async function record(commit: string): Promise<void> {
  const run = (file: string, ...args: readonly string[]) =>
    execFileSync(file, args, { cwd: root, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();
  const name = run("git", "rev-parse", "--short", commit);
  run("git", "diff", "--exit-code", "--stat", name, "--", "src", "bin", "package.json", "package-lock.json");
  run("npm", "run", "--silent", "build");
  const folder = join(root, "test/compat/released", name);
  mkdirSync(folder);

  writeFileSync(join(folder, "surface.json"), formatJson(currentSurface()));
  writeFileSync(join(folder, "exports.ts"), recordTypes(join(folder, "types")));
  cpSync(join(root, "docs/examples"), join(folder, "programs"), { recursive: true });
  recordClients(folder);
  mkdirSync(join(folder, "chart"));
  cpSync(join(root, "docs/deploy/helm/values.yaml"), join(folder, "chart/values.yaml"));
  writeLines(join(folder, "chart/objects.txt"), chartSurface(join(folder, "chart/values.yaml")));
  const data = join(folder, "data");
  mkdirSync(data);
  await recordData(data);
  writeFileSync(
    join(folder, "used.json"),
    formatJson(await use(data, { paths, commands, ports: [11_020, 11_021] })),
  );
  await recordCluster(join(folder, "cluster"), program);
}

function recordClients(folder: string): void {
  mkdirSync(join(folder, "clients"));
  writeLines(join(folder, "clients/python.txt"), pythonSurface(root));
  writeLines(join(folder, "clients/go.txt"), goSurface(root));
  writeLines(join(folder, "java.txt"), surfaceOf(buildJar()));
  const goPage = readFileSync(join(root, "docs/reference/go.md"), "utf8");
  const goProgram = /```go\n(package main\n[^]*?)```/.exec(goPage)?.[1];
  writeFileSync(join(folder, "clients/nightly.go"), present(goProgram, "a whole program in go.md"));
}

function writeLines(path: string, lines: readonly string[]): void {
  writeFileSync(path, `${lines.join("\n")}\n`);
}

/** Formats JSON with one line per command, route and so on, to keep the file searchable. */
function formatJson(value: object): string {
  const parts = Object.entries(value).map(([part, all]: [string, object]) => {
    const isList = Array.isArray(all);
    const lines = Object.entries(all).map(
      ([key, one]) => `${isList ? "" : `"${key}": `}${JSON.stringify(one)}`,
    );
    return `"${part}": ${isList ? "[" : "{"}\n${lines.join(",\n")}\n${isList ? "]" : "}"}`;
  });
  return `{\n${parts.join(",\n")}\n}\n`;
}

// ---- types ------------------------------------------------------------------------------------------------

const entries = { holdfast: "index", "holdfast/fencing": "fencing", "holdfast/testing": "testing" };

/**
 * Copies the declarations reachable from the entry points. Returns TypeScript source that compares those
 * declarations with a later build's.
 */
function recordTypes(folder: string): string {
  const reached = new Map<string, string>();
  const reach = (path: string): void => {
    if (reached.has(path)) return;
    const text = readFileSync(join(root, "dist", path), "utf8");
    reached.set(path, text);
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
    for (const [, next] of text.matchAll(/(?:from |import\()"(\.[^"]+)\.ts"/g))
      reach(join(dirname(path), `${next}.d.ts`));
  };
  for (const entry of Object.values(entries)) reach(`${entry}.d.ts`);
  const declarations = [...reached.values()].join("\n");
  const lines = Object.entries(entries).flatMap(([module, entry]) => {
    const exported = reached.get(`${entry}.d.ts`)?.match(/(?<=\{)[^}]*/g) ?? [];
    const types = exported.join().match(/\b[A-Z]\w*/g) ?? [];
    return [
      `import type * as ${entry} from "${module}";`,
      `import type * as ${entry}Then from "./types/${entry}.ts";`,
      `export type ${entry}Values = Nothing<LostValues<typeof ${entry}Then, typeof ${entry}, "${module}">>;`,
      ...types.map((name) => {
        const parameters = new RegExp(` ${name}(<[^>]*>) `).exec(declarations)?.[1] ?? "";
        const type = name + parameters.replaceAll(/\w+/g, "unknown");
        return `export type ${name} = Nothing<LostType<${entry}Then.${type}, ${entry}.${type}, "${name}">>;`;
      }),
    ];
  });
  return [
    "// A compiler error here names an export of this release that has changed incompatibly. `f.(1).x` is a key of the second argument.",
    'import type { LostType, LostValues, Nothing } from "../lost-types.ts";',
    ...lines,
    "",
  ].join("\n");
}

// ---- requests and commands to run on the data -------------------------------------------------------------

const paths = [...statePaths, "/v1/history?prefix=done", "/v1/history?name=deploy/web"];

const clientFlags = ["--endpoint", "{url}", "-o", "json"];
const bootstrapFlags = ["--config", "{place}/cluster.yaml", "--id", "n1", "--data"];
const labelFlags = ["--label", "me@test"];

const commands: readonly (readonly string[])[] = [
  ["doctor", "{place}/stopped", "-o", "json"],
  // The test machine's clock may be earlier than the time of the recording.
  [
    "cluster",
    "restore",
    "{place}/all.backup",
    "--despite-clock",
    ...bootstrapFlags,
    "{place}/restored",
    "-o",
    "json",
  ],
  ["init", ...bootstrapFlags, "{place}/new", "-o", "json"],
  ["config", "check", "{place}/cluster.yaml", "-o", "json"],
  ["config", "show", "{place}/cluster.yaml", "--origin", "-o", "json"],
  ["cluster", "status", ...clientFlags],
  ["cluster", "backup", "{place}/new.backup", ...clientFlags],
  ["top", ...clientFlags],
  ["ls", ...clientFlags],
  ["show", "wiki", ...clientFlags],
  ["history", "done", "--since", "2026-01-01", ...clientFlags],
  ["try", "wiki", ...clientFlags],
  ["check", "{sequencer}", ...clientFlags],
  ["semaphore", "show", "gpu", ...clientFlags],
  ["session", "show", "session-of-reports", ...clientFlags],
  ["session", "create", "--ttl", "15s", ...labelFlags, ...clientFlags],
  ["release", "--claim-file", "{place}/claim.json", ...clientFlags],
  ["acquire", "new", "-n", "--ttl", "15s", ...labelFlags, "--claim-file", "{place}/new.json", ...clientFlags],
  ["acquire", "wiki", "-n", "--ttl", "15s", ...labelFlags, ...clientFlags],
  ["run", "new/run", ...labelFlags, "--json", "--endpoint", "{url}", "--", "env"],
  ["run", "wiki", "--if-held", "skip", ...labelFlags, "--json", "--endpoint", "{url}", "--", "env"],
  ["run", "wiki", "-w", "2s", ...labelFlags, "--json", "--endpoint", "{url}", "--", "env"],
];

await record(process.argv[2] ?? "HEAD");
