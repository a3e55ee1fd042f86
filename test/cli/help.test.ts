import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { outputFormatOf } from "../../src/cli/options.ts";
import { createProgram } from "../../src/cli/program.ts";
import { program as command } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { run } from "./process.ts";

const program = createProgram({ argv: [], ended: () => {} }, "0.0.0");

function commandTree(command: Command, path: string): readonly (readonly [string, Command])[] {
  return [
    [path, command],
    ...command.commands.flatMap((child) => commandTree(child, `${path} ${child.name()}`)),
  ];
}

const tree = commandTree(program, "holdfast");

function helpOf(command: Command): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => (text += part) });
  command.outputHelp();
  return text;
}

test("the CLI has exactly the expected commands", () => {
  expect(tree.map(([args]) => args)).toEqual([
    "holdfast",
    "holdfast run",
    "holdfast elect",
    "holdfast acquire",
    "holdfast release",
    "holdfast try",
    "holdfast ls",
    "holdfast why",
    "holdfast show",
    "holdfast history",
    "holdfast watch",
    "holdfast check",
    "holdfast revoke",
    "holdfast jobs",
    "holdfast jobs rm",
    "holdfast keys",
    "holdfast note",
    "holdfast notes",
    "holdfast notes ls",
    "holdfast notes remove",
    "holdfast semaphore",
    "holdfast semaphore set",
    "holdfast semaphore show",
    "holdfast semaphore ls",
    "holdfast semaphore delete",
    "holdfast session",
    "holdfast session create",
    "holdfast session ls",
    "holdfast session show",
    "holdfast session close",
    "holdfast session kill",
    "holdfast dev",
    "holdfast install",
    "holdfast uninstall",
    "holdfast init",
    "holdfast server",
    "holdfast cert",
    "holdfast doctor",
    "holdfast recover",
    "holdfast log",
    "holdfast log dump",
    "holdfast config",
    "holdfast config check",
    "holdfast config show",
    "holdfast config schema",
    "holdfast top",
    "holdfast cluster",
    "holdfast cluster status",
    "holdfast cluster members",
    "holdfast cluster add",
    "holdfast cluster remove",
    "holdfast cluster replace",
    "holdfast cluster snapshot",
    "holdfast cluster backup",
    "holdfast cluster restore",
    "holdfast cluster transfer-leadership",
    "holdfast cluster settings",
    "holdfast cluster settings set",
    "holdfast whoami",
    "holdfast token",
    "holdfast token set",
    "holdfast token ls",
    "holdfast token delete",
    "holdfast mcp",
    "holdfast bridge",
    "holdfast bridge opentofu",
    "holdfast bridge zookeeper",
    "holdfast completion",
  ]);
});

describe("command help", () => {
  test.each(tree)("`%s` has a description, examples and documented options", (args, command) => {
    const help = helpOf(command);

    expect(command.description()).not.toBe("");
    expect(help).toContain("-o, --output <format>");
    expect(help).toContain("HOLDFAST_OUTPUT");
    expect(help).toMatch(/Examples:\n {2}# \S/);
    expect(help).toContain(`$ ${args === "holdfast" ? "holdfast " : args.split(" ").slice(0, 2).join(" ")}`);
    for (const option of command.options) expect(option.description, option.flags).not.toBe("");
    for (const argument of command.registeredArguments)
      expect(argument.description, argument.name()).not.toBe("");
  });

  test("lists --endpoint and --timeout with their defaults for every command that contacts a cluster", () => {
    const local =
      /^holdfast (dev|(un)?install|init|server|cert|doctor|recover|log dump|completion|config .*|cluster restore)$/;
    const remoteCommands = tree.filter(
      ([args, command]) => command.commands.length === 0 && !local.test(args),
    );

    for (const [args, command] of remoteCommands) {
      const help = helpOf(command).replace(/\s+/g, " ");
      expect(help, args).toMatch(/--endpoint <url>[\s\S]*127\.0\.0\.1:7400[\s\S]*HOLDFAST_ENDPOINTS/);
      expect(help, args).toMatch(/--timeout <duration>[\s\S]*default: 30s/);
    }
  });
});

test.each([
  ["list", "ls"],
  ["locks", "ls"],
  ["sessions", "session ls"],
  ["session list", "session ls"],
  ["session delete", "session close"],
  ["semaphore list", "semaphore ls"],
  ["semaphore create", "semaphore set"],
  ["semaphore get", "semaphore show"],
  ["semaphore rm", "semaphore delete"],
  ["token list", "token ls"],
  ["token create", "token set"],
  ["cluster list", "cluster members"],
  ["cluster create", "init"],
  ["cluster rm", "cluster remove"],
])("typing `%s`, a command name from other tools, suggests `%s`", async (args, suggestion) => {
  const { code, stderr } = await run(args.split(" "), { inProcess: true });

  expect(code).toBe(64);
  expect(stderr).toContain(`\n(Did you mean ${suggestion}?)\n`);
  expect(tree.map(([path]) => path)).toContain(`holdfast ${suggestion}`);
});

test("the first screen of `run --help` has the cron recipe on one line, and the common options", async () => {
  const { stdout } = await run(["run", "--help"], { inProcess: true });
  const screen = stdout.split("\n").slice(0, 24).join("\n");

  expect(screen).toMatch(/\$ holdfast run .* --schedule .* -- \S+$/m);
  expect(screen.match(/(?<=^ {2}(-\w, )?)--[a-z-]+/gm)).toEqual([
    "--nonblock",
    "--wait",
    "--max-hold",
    "--schedule",
    "--time-zone",
  ]);
});

test("the top-level help groups commands by topic, and ends with the common tasks", () => {
  const help = helpOf(program);

  expect(help.match(/^[A-Z][\w ]*:$/gm)).toEqual([
    "Options:",
    "Locks:",
    "Jobs:",
    "Notes:",
    "Semaphores:",
    "Sessions:",
    "Nodes:",
    "Cluster:",
    "Access control:",
    "Coding agents:",
    "Bridges:",
    "Other:",
    "Commands:",
    "Examples:",
    "Exit codes:",
    "Common tasks:",
  ]);
  expect(help.split("\n").slice(-24)).toContain("Common tasks:");
});

describe("output format detection", () => {
  test.each([
    [["ls"], undefined, "text"],
    [["ls", "-o", "json"], undefined, "json"],
    [["-o", "json", "ls"], undefined, "json"],
    [["ls", "-ojson"], undefined, "json"],
    [["ls", "--output=ndjson"], "json", "ndjson"],
    [["ls", "--output", "ndjson", "--nope"], undefined, "ndjson"],
    [["ls"], "json", "json"],
    [["ls", "-o"], "json", "text"],
    [["ls", "-o", "xml"], "json", "text"],
    [["ls", "--", "-o", "json"], undefined, "text"],
  ])("given the arguments %j and HOLDFAST_OUTPUT=%s, selects %s", (argv, variable, format) => {
    expect(outputFormatOf(argv, variable === undefined ? {} : { HOLDFAST_OUTPUT: variable })).toBe(format);
  });
});

describe("usage errors", () => {
  test.each([
    [["aquire", "x"], /unknown command 'aquire'\n\(Did you mean acquire\?\)/],
    [["session", "craete"], /unknown command 'craete'\n\(Did you mean create\?\)/],
    [["rum", "x"], /unknown command 'rum'\n\(Did you mean run\?\)/],
    [["run"], /missing required argument 'name'/],
    [["run", "x"], /missing command: holdfast run x -- COMMAND/],
    [["run", "x", "ls"], /put -- before the command: holdfast run x -- ls/],
    [["run", "x", "ls", "-l"], /unknown option '-l'\nPut the command and its own options after --/],
    [["run", "x", "-n", "sh", "-c", "exit 7"], /: holdfast run x -n -- sh -c 'exit 7'$/m],
    [["elect", "x", "ls"], /put -- before the command: holdfast elect x -- ls/],
    [["lock", "x", "ls"], /unknown command 'lock'\n\(Did you mean run or acquire\?\)/],
    [["run", "x", "--nonblok", "--", "ls"], /unknown option '--nonblok'\n\(Did you mean --nonblock\?\)/],
    [["run", "x", "--share", "--", "ls"], /unknown option '--share'\n\(Did you mean --shared\?\)/],
    [["run", "x", "--on-lost", "STOP", "--", "ls"], /'STOP' is invalid.*Expected one of TERM/],
    [["run", "x", "--if-held", "wait", "--", "ls"], /Allowed choices are fail, skip/],
    [["run", "x", "-E", "256", "--", "ls"], /Expected an integer from 0 to 255/],
    [["run", "x", "-n", "-w", "1s", "--", "ls"], /-n and --wait are mutually exclusive/],
    [["note", "- row 5"], /unknown option '- row 5'\nPut text that starts with - after --/],
    [["ls", "--limt", "3"], /unknown option '--limt'\n\(Did you mean --limit\?\)/],
    [["acquire"], /missing required argument 'name'/],
    [["acquire", "a", "b"], /too many arguments/],
    [["acquire", "a", "--wait", "soon"], /'soon' is invalid.*Expected a duration/],
    [["acquire", "a", "-n", "--wait", "1s"], /-n and --wait are mutually exclusive/],
    [["acquire", "a", "--session", "short"], /invalid session ID/],
    [
      ["acquire", "a", "--session", "0123456789abcdef", "--ttl", "1m"],
      /--ttl and --label .* cannot be combined with --session/,
    ],
    [["acquire", "a//b"], /must not begin or end with "\/"/],
    [["acquire", "a", "--keep", "--claim-file", "f"], /--keep cannot be combined with --claim-file/],
    [["release"], /pass either a claim ID or --claim-file/],
    [["release", "key:17"], /held by a Redis client: release it with `redis-cli/],
    [["release", "3f9a_1"], /no session given: pass it with --session, or set HOLDFAST_SESSION/],
    [
      ["release", "nightly"],
      /nightly looks like a lock name, .* claim ID that `acquire` printed.*\n.* --as me --ttl 10m`/,
    ],
    [["release", "büro/close"], /büro\/close looks like a lock name/],
    [["release", "billing/close", "--session", "0123456789abcdef"], /looks like a lock name/],
    [["release", "a//b"], /invalid claim ID/],
    [["release", "x", "--claim-file", "f"], /pass either a claim ID or --claim-file/],
    [["session", "close"], /no session given/],
    [["ls", "--endpoint", "ftp://x"], /Expected a URL/],
    [["ls", "--limit", "0"], /Expected an integer from 1 to 1000/],
    [["dev", "--nodes", "10"], /Expected an integer from 1 to 9/],
    [["init", "--id", "n1", "--data", "d"], /required option '--config <file>' not specified/],
    [["server", "--config", "c", "--id", "n1", "--data", "d", "--bogus"], /unknown option '--bogus'/],
    [[], /Usage: holdfast/],
    [["session"], /Usage: holdfast session/],
  ])("%j exits with 64 and an explanation, as text and as JSON", async (args, text) => {
    // These commands fail before starting anything, so they can run in-process.
    const here = { inProcess: true };
    const [plain, json] = await Promise.all([run(args, here), run(["-o", "json", ...args], here)]);

    expect(plain).toMatchObject({ code: 64, stdout: "" });
    expect(plain.stderr).toMatch(text);
    expect(json).toMatchObject({ code: 64, stdout: "" });
    expect(JSON.parse(json.stderr)).toMatchObject({
      code: "usage",
      exitCode: 64,
      detail: expect.any(String),
    });
  });
});

test("--help and --version print to stdout, and --help loads no dependency except commander", async () => {
  const temporary = temporaryDirectory();
  const environment = { NODE_V8_COVERAGE: temporary.path };
  const [help, version] = await Promise.all([run(["--help"], { environment }), run(["--version"])]);
  const loaded = readdirSync(temporary.path).flatMap((name) => {
    const report = JSON.parse(readFileSync(join(temporary.path, name), "utf8")) as {
      readonly result: readonly { readonly url: string }[];
    };
    return report.result.flatMap(({ url }) => (url.startsWith("file:") ? sourcesOf(fileURLToPath(url)) : []));
  });
  temporary.remove();

  expect(help).toMatchObject({ code: 0, stderr: "" });
  expect(help.stdout).toContain("Usage: holdfast");
  expect(version.stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
  expect(loaded.some((path) => path.endsWith("/src/cli/program.ts"))).toBe(true);
  const known =
    /\/node_modules\/commander\/|\/bin\/holdfast\.js$|\/src\/cli\/|\/src\/(server\/config\/closest|api\/endpoints|base\/(duration|printable))\.ts$/;
  expect(loaded.filter((path) => !known.test(path))).toEqual([]);
});

/** Returns the source files that were bundled into `file`, according to its source map. */
function sourcesOf(file: string): readonly string[] {
  if (file.endsWith("/rolldown-runtime.js")) return [];
  if (!existsSync(`${file}.map`)) return [file];
  return (JSON.parse(readFileSync(`${file}.map`, "utf8")) as { readonly sources: readonly string[] }).sources;
}

test("an empty environment variable is treated as unset", async () => {
  const empty = { HOLDFAST_ENDPOINTS: "", HOLDFAST_OUTPUT: "", HOLDFAST_SESSION: "" };

  const result = await run(["release", "3f9a_1"], { environment: empty });

  expect(result).toMatchObject({
    code: 64,
    stderr: expect.stringMatching(/^holdfast: no session given/),
  });
});

test("the launcher reports a missing build", () => {
  const temporary = temporaryDirectory();
  mkdirSync(join(temporary.path, "bin"));
  const copy = join(temporary.path, "bin", "holdfast.mjs");
  copyFileSync(new URL("../../bin/holdfast.js", import.meta.url), copy);

  const result = spawnSync(process.execPath, [copy, "ls"], { encoding: "utf8" });
  temporary.remove();

  expect(result).toMatchObject({
    status: 78,
    stdout: "",
    stderr: "holdfast: not built yet: run npm run build\n",
  });
});

test.each([
  ["12.22.9", false],
  ["18.20.4", false],
  ["20.18.3", false],
  ["20.19.0", true],
  ["22.0.0", true],
])("the launcher enforces the minimum Node version (Node %s, accepted: %s)", (node, isSupported) => {
  const temporary = temporaryDirectory();
  const preload = join(temporary.path, "version.cjs");
  const versions = `{ value: { ...process.versions, node: "${node}" } }`;
  writeFileSync(preload, `Object.defineProperty(process, "versions", ${versions});`);

  const result = spawnSync(process.execPath, ["--require", preload, command, "--version"], {
    encoding: "utf8",
  });
  temporary.remove();

  const rejection = `holdfast: Node.js 20.19 or newer is required, but this is ${node} (${process.execPath})\n`;
  expect([result.status, result.stderr]).toEqual(isSupported ? [0, ""] : [78, rejection]);
});
