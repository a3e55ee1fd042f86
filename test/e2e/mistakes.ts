/**
 * A table of operator mistakes. Each row has a command line, its exit code, and three fragments that the
 * message must contain: what is wrong, where, and what to do. `$name` is a placeholder for a file, address or
 * ID that the test creates. This file is only data; `operator-mistakes.test.ts` runs it.
 */

/** The state of the cluster when a row runs. */
export type MistakeStage =
  /** No cluster, only files. */
  | "alone"
  /** All three nodes are running. */
  | "serving"
  /** n3 is stopped; the other two keep serving. */
  | "without-n3"
  /** Only n1 is running. */
  | "without-quorum";

export interface Mistake {
  readonly mistake: string;
  /** The arguments after `holdfast`. */
  readonly args: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly code: number;
  /** Message fragment that describes the problem. */
  readonly wrong: string;
  /** Message fragment that identifies the argument, flag, file position, directory or address. */
  readonly where: string;
  /** Message fragment that describes the fix. */
  readonly remedy: string;
  /** Set for `config check` and `doctor`, which report problems on stdout. Defaults to stderr. */
  readonly stream?: "stdout";
  /**
   * Set if the command needs its own process. Such a command relies on process exit for cleanup, or checks
   * whether another process has a file open.
   */
  readonly needsProcess?: true;
}

export interface MistakeOutput {
  readonly code: number | null;
  readonly signal: string | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Returns the ways in which a command's result differs from `row`, whose placeholders must already be
 * expanded.
 */
export function mismatchesOf(
  result: MistakeOutput,
  row: Pick<Mistake, "code" | "wrong" | "where" | "remedy" | "stream">,
): readonly string[] {
  const mismatches: string[] = [];
  const output = row.stream === "stdout" ? result.stdout : result.stderr;
  if (result.code !== row.code || result.signal !== null) {
    mismatches.push(
      `exit code ${String(result.code)}, signal ${String(result.signal)} instead of ${row.code}`,
    );
  }
  for (const part of ["wrong", "where", "remedy"] as const) {
    if (row[part] === "" || !output.includes(row[part]))
      mismatches.push(`missing "${part}" fragment: ${row[part]}`);
  }
  return [...mismatches, ...leakedInternalsOf(`${result.stdout}\n${result.stderr}`)];
}

/**
 * Returns any internal details in `text` that must never reach a user in any format, such as a stack trace or
 * `undefined`.
 */
export function leakedInternalsOf(text: string): readonly string[] {
  const leak = /^\s+at .*[:(]|node:internal|internal error|\bundefined\b|\[object |\bNaN\b/m.exec(text);
  return leak === null ? [] : [`contains ${JSON.stringify(leak[0])}`];
}

function inFile(file: string, row: Omit<Mistake, "args" | "code" | "stream">): Mistake {
  return { ...row, args: ["config", "check", `$${file}`], code: 78, stream: "stdout" };
}

const serverWith = (data: string, more: { readonly config?: string; readonly id?: string } = {}) => [
  "server",
  "--config",
  `$${more.config ?? "cluster.yaml"}`,
  "--id",
  more.id ?? "n3",
  "--data",
  `$${data}`,
];

const initWith = (data: string) => ["init", "--config", "$cluster.yaml", "--id", "n3", "--data", data];

const alone: readonly Mistake[] = [
  {
    mistake: "a mistyped command",
    args: ["acquier", "x"],
    code: 64,
    wrong: "unknown command",
    where: "'acquier'",
    remedy: "Did you mean acquire?",
  },
  {
    mistake: "an abbreviated command",
    args: ["cluster", "transfer-leader", "--to", "n2"],
    code: 64,
    wrong: "unknown command",
    where: "'transfer-leader'",
    remedy: "Did you mean transfer-leadership?",
  },
  {
    mistake: "a subcommand without its parent command",
    args: ["status"],
    code: 64,
    wrong: "unknown command",
    where: "'status'",
    remedy: "Did you mean cluster status?",
  },
  {
    mistake: "another tool's command for starting a server",
    args: ["start", "--config", "cluster.yaml"],
    code: 64,
    wrong: "unknown command",
    where: "'start'",
    remedy: "Did you mean server?",
  },
  {
    mistake: "a command planned for a later version",
    args: ["graph", "claim-1"],
    code: 64,
    wrong: "is planned for a later release",
    where: "'graph'",
    remedy: "`holdfast show NAME` lists a lock's holders and waiters.",
  },
  {
    mistake: "another tool's command for force-unlocking",
    args: ["force-release", "x", "--fence", "3"],
    code: 64,
    wrong: "unknown command",
    where: "'force-release'",
    remedy: "Did you mean revoke?",
  },
  {
    mistake: "a mistyped subcommand",
    args: ["cluster", "settings", "sett", "lockDelayMs", "2s"],
    code: 64,
    wrong: "too many arguments",
    where: "'settings'",
    remedy: "See: holdfast cluster settings --help",
  },
  {
    mistake: "a mistyped flag",
    args: ["acquire", "x", "--wiat", "5s"],
    code: 64,
    wrong: "unknown option",
    where: "'--wiat'",
    remedy: "Did you mean --wait?",
  },
  {
    mistake: "a missing argument",
    args: ["acquire"],
    code: 64,
    wrong: "missing required argument",
    where: "'name'",
    remedy: "See: holdfast acquire --help",
  },
  {
    mistake: "an extra argument",
    args: ["acquire", "a", "b"],
    code: 64,
    wrong: "too many arguments",
    where: "'acquire'",
    remedy: "Expected 1 argument but got 2",
  },
  {
    mistake: "a missing required flag",
    args: ["server", "--id", "n1", "--data", "d"],
    code: 64,
    wrong: "not specified",
    where: "'--config <file>'",
    remedy: "See: holdfast server --help",
  },
  {
    mistake: "a missing --reason",
    args: ["session", "kill", "0123456789abcdef"],
    code: 64,
    wrong: "not specified",
    where: "'--reason <text>'",
    remedy: "See: holdfast session kill --help",
  },
  {
    mistake: "an invalid duration",
    args: ["acquire", "x", "--wait", "soon"],
    code: 64,
    wrong: "'soon' is invalid",
    where: "--wait <duration>",
    remedy: "Expected a duration such as 250ms, 10s, 5m, 1h30m",
  },
  {
    mistake: "a request for zero permits",
    args: ["acquire", "x", "--permits", "0"],
    code: 64,
    wrong: "'0' is invalid",
    where: "--permits <count>",
    remedy: "Expected an integer from 1 to 1000000000.",
  },
  {
    mistake: "a negative capacity",
    args: ["semaphore", "set", "x", "--capacity", "-1"],
    code: 64,
    wrong: "'-1' is invalid",
    where: "--capacity <permits>",
    remedy: "Expected an integer from 0 to 1000000000.",
  },
  {
    mistake: "combining -x and -s",
    args: ["acquire", "x", "-x", "-s"],
    code: 64,
    wrong: "are mutually exclusive",
    where: "-x and -s",
    remedy: "pass only one",
  },
  {
    mistake: "--capacity on a lock",
    args: ["acquire", "x", "--capacity", "3"],
    code: 64,
    wrong: "applies only to semaphores",
    where: "--capacity",
    remedy: "add --permits 1",
  },
  {
    mistake: "an empty lock name from an unset variable",
    args: ["acquire", ""],
    code: 64,
    wrong: "is empty",
    where: "the name",
    remedy: "expected a name such as billing/close (is a variable unset?)",
  },
  {
    mistake: "an invalid lock name",
    args: ["acquire", "a//b"],
    code: 64,
    wrong: "must not",
    where: 'the name "a//b"',
    remedy: 'begin or end with "/" or contain "//"',
  },
  {
    mistake: "a --limit of 0",
    args: ["ls", "--limit", "0"],
    code: 64,
    wrong: "'0' is invalid",
    where: "--limit <count>",
    remedy: "Expected an integer from 1 to 1000.",
  },
  {
    mistake: "an unknown output format",
    args: ["ls", "-o", "yaml"],
    code: 64,
    wrong: "'yaml' is invalid",
    where: "--output <format>",
    remedy: "Allowed choices are text, json, ndjson.",
  },
  {
    mistake: "a --timeout of 0, meant as unlimited",
    args: ["ls", "--timeout", "0"],
    code: 64,
    wrong: "'0' is invalid",
    where: "--timeout <duration>",
    remedy: "Expected a duration greater than 0, such as 10s",
  },
  {
    mistake: "a non-HTTP endpoint URL",
    args: ["ls", "--endpoint", "ftp://n1:7400"],
    code: 64,
    wrong: "'ftp://n1:7400' is invalid",
    where: "--endpoint <url>",
    remedy: "Expected a URL such as http://127.0.0.1:7400.",
  },
  {
    mistake: "a bare port number as the endpoint",
    args: ["ls", "--endpoint", "7400"],
    code: 64,
    wrong: "'7400' is invalid",
    where: "--endpoint <url>",
    remedy: "Expected a URL such as http://127.0.0.1:7400.",
  },
  {
    mistake: "an endpoint with a query",
    args: ["ls", "--endpoint", "http://n1:7400/?a=b"],
    code: 64,
    wrong: "'http://n1:7400/?a=b' is invalid",
    where: "--endpoint <url>",
    remedy: "Expected a URL such as http://127.0.0.1:7400.",
  },
  {
    mistake: "a mistyped setting name",
    args: ["cluster", "settings", "set", "lockDelyMs", "2s"],
    code: 64,
    wrong: "unknown setting",
    where: '"lockDelyMs"',
    remedy: "did you mean lockDelayMs?",
  },
  {
    mistake: "a non-numeric setting value",
    args: ["cluster", "settings", "set", "lockDelayMs", "soon"],
    code: 64,
    wrong: "got soon",
    where: "lockDelayMs",
    remedy: "must be a whole number of milliseconds or a duration such as 10s",
  },
  {
    mistake: "an unsupported shell for completion",
    args: ["completion", "tcsh"],
    code: 64,
    wrong: "unsupported shell",
    where: "tcsh",
    remedy: "expected one of bash, zsh, fish",
  },
  {
    mistake: "a release without a session",
    args: ["release", "c1"],
    code: 64,
    wrong: "looks like a lock name",
    where: "c1",
    remedy: "pass its session with --session or HOLDFAST_SESSION",
  },
  {
    mistake: "an invalid session ID",
    args: ["release", "c1", "--session", "short"],
    code: 64,
    wrong: "invalid session ID",
    where: "session ID",
    remedy: "16 to 64 letters, digits and .-_~, as printed by `holdfast session create`",
  },
  {
    mistake: "`session kill` with a session ID instead of a ref",
    args: ["session", "kill", "aaaaaaaaaaaaaaaaaaaaaaaa", "--reason", "gone"],
    code: 64,
    wrong: "pass a session ref",
    where: "session ref",
    remedy: "16 hex digits, as printed by `holdfast session ls`",
  },
  {
    mistake: "a missing claim file",
    args: ["release", "--claim-file", "$nowhere"],
    code: 73,
    wrong: "no such file",
    where: "the claim file $nowhere",
    remedy: "was the claim already released?",
  },
  {
    mistake: "a file that is not a claim file",
    args: ["release", "--claim-file", "$cluster.yaml"],
    code: 64,
    wrong: "is not a claim file",
    where: "$cluster.yaml",
    remedy: "Pass the file that `holdfast acquire --claim-file` wrote.",
  },
  {
    mistake: "`run` without a command",
    args: ["run", "x"],
    code: 64,
    wrong: "missing command",
    where: "holdfast run x --",
    remedy: "-- COMMAND, or -c 'SHELL COMMAND'",
  },
  {
    mistake: "`run` without `--`",
    args: ["run", "x", "echo", "hi"],
    code: 64,
    wrong: "put --",
    where: "before the command",
    remedy: "holdfast run x -- echo hi",
  },
  {
    mistake: "`run` without a lock name",
    args: ["run", "--", "echo", "hi"],
    code: 64,
    wrong: "missing lock name",
    where: "lock name",
    remedy: "holdfast run NAME -- echo hi",
  },
  {
    mistake: "`run` with both -n and -w",
    args: ["run", "x", "-n", "-w", "5s", "--", "true"],
    code: 64,
    wrong: "are mutually exclusive",
    where: "-n and --wait",
    remedy: "pass only one",
  },
  {
    mistake: "an out-of-range exit code for -E",
    args: ["run", "x", "-E", "300", "--", "true"],
    code: 64,
    wrong: "'300' is invalid",
    where: "--conflict-exit-code <code>",
    remedy: "Expected an integer from 0 to 255.",
  },
  {
    mistake: "an unsupported signal for --on-lost",
    args: ["run", "x", "--on-lost", "STOP", "--", "true"],
    code: 64,
    wrong: "'STOP' is invalid",
    where: "--on-lost <signal>",
    remedy: "Expected one of TERM, HUP, INT",
  },
  {
    mistake: "an endpoint on which nothing is listening",
    args: ["ls", "--endpoint", "http://$nobody"],
    code: 69,
    wrong: "no node is responding (connection refused)",
    where: "tried: http://$nobody",
    remedy: "Check that the nodes are running, and their addresses in --endpoint or HOLDFAST_ENDPOINTS.",
  },
  {
    mistake: "an unresolvable host name",
    args: ["ls", "--endpoint", "http://nowhere.invalid:7400"],
    code: 69,
    wrong: "cannot resolve nowhere.invalid",
    where: "tried: http://nowhere.invalid:7400",
    remedy: "their addresses in --endpoint or HOLDFAST_ENDPOINTS",
  },
  {
    mistake: "an endpoint that is a website",
    args: ["ls", "--endpoint", "http://$website"],
    code: 69,
    wrong: "responded with status 200, but is not a Holdfast node",
    where: "http://$website",
    remedy: "Pass a node's `http` address with --endpoint or HOLDFAST_ENDPOINTS.",
  },
  {
    mistake: "an endpoint that is another JSON API",
    args: ["ls", "--endpoint", "http://$other-api"],
    code: 69,
    wrong: "responded with status 200, but is not a Holdfast node",
    where: "http://$other-api",
    remedy: "Pass a node's `http` address with --endpoint or HOLDFAST_ENDPOINTS.",
  },
  {
    mistake: "an endpoint that is another JSON API and returns 404",
    args: ["acquire", "x", "-n", "--endpoint", "http://$other-api", "--ttl", "1m"],
    code: 69,
    wrong: "responded with status 404, but is not a Holdfast node",
    where: "http://$other-api",
    remedy: "Pass a node's `http` address with --endpoint or HOLDFAST_ENDPOINTS.",
  },
  {
    mistake: "an endpoint that accepts connections but never responds",
    args: ["ls", "--endpoint", "http://$silent", "--timeout", "1s"],
    code: 69,
    wrong: "did not respond in time",
    where: "tried: http://$silent",
    remedy: "or increase --timeout",
  },
  {
    mistake: "a snapshot at an endpoint that never responds",
    args: ["cluster", "snapshot", "--endpoint", "http://$silent", "--timeout", "1s"],
    code: 69,
    wrong: "did not respond in time",
    where: "tried: http://$silent",
    remedy: "or increase --timeout",
  },
  {
    mistake: "an endpoint that speaks another protocol",
    args: ["ls", "--endpoint", "http://$ssh", "--timeout", "1s"],
    code: 69,
    wrong: "does not speak HTTP",
    where: "http://$ssh",
    remedy: "Pass a node's `http` address with --endpoint",
  },
  inFile("nowhere.yaml", {
    mistake: "a missing cluster file",
    wrong: "no such file",
    where: "$nowhere.yaml: ",
    remedy: "specify a cluster file; see cluster.example.yaml for a template",
  }),
  inFile("folder", {
    mistake: "a directory as the cluster file",
    wrong: "cannot be read (it is a directory)",
    where: "$folder: ",
    remedy: "specify a cluster file",
  }),
  inFile("binary.yaml", {
    mistake: "a binary file as the cluster file",
    wrong: "is not valid UTF-8",
    where: "$binary.yaml: ",
    remedy: "save it as UTF-8",
  }),
  inFile("unclosed.yaml", {
    mistake: "invalid YAML in the cluster file",
    wrong: "must be sufficiently indented and end with a ]",
    where: "$unclosed.yaml:3:1",
    remedy: "fix the YAML syntax",
  }),
  inFile("sentence.yaml", {
    mistake: "a cluster file that is not a YAML map",
    wrong: "must be a map, got a single value",
    where: "$sentence.yaml:1:1",
    remedy: "nest keys under it (clusterName, members, timing…)",
  }),
  inFile("empty.yaml", {
    mistake: "an empty cluster file",
    wrong: "members is missing",
    where: "$empty.yaml:1:1",
    remedy: "list the initial members, each with id, peer and http",
  }),
  inFile("wrong-type.yaml", {
    mistake: "a cluster file value of the wrong type",
    wrong: 'must be a whole number of milliseconds, got the string "1s"',
    where: "$wrong-type.yaml:5:24: timing.heartbeatMs",
    remedy: "use 1000",
  }),
  inFile("out-of-range.yaml", {
    mistake: "an out-of-range cluster file value",
    wrong: "must be between",
    where: "$out-of-range.yaml:5:29: settings.lockDelayMsMax",
    remedy: "use a number from",
  }),
  inFile("unknown-key.yaml", {
    mistake: "a mistyped key in the cluster file",
    wrong: "is an unknown key",
    where: "$unknown-key.yaml:5:11: timing.tikMs",
    remedy: "did you mean tickMs?",
  }),
  inFile("duplicate-key.yaml", {
    mistake: "a duplicate key in the cluster file",
    wrong: "map keys must be unique",
    where: "$duplicate-key.yaml:5:1",
    remedy: "remove the duplicate key",
  }),
  inFile("duplicate-id.yaml", {
    mistake: "two members with the same ID",
    wrong: "is n1, which is already used by members[0]",
    where: "$duplicate-id.yaml:4:11: members[1].id",
    remedy: "give each member a unique id",
  }),
  inFile("duplicate-port.yaml", {
    mistake: "two members with the same port",
    wrong: "which is already used by members[0].peer",
    where: "$duplicate-port.yaml:4:21: members[1].peer",
    remedy: "use a different port",
  }),
  inFile("bad-port.yaml", {
    mistake: "an out-of-range member port",
    wrong: "must be an address",
    where: "$bad-port.yaml:4:43: members[1].http",
    remedy: "the port must be between 1 and 65535",
  }),
  inFile("url.yaml", {
    mistake: "a URL as a member's address",
    wrong: "must be an address",
    where: "$url.yaml:4:43: members[1].http",
    remedy: "use 127.0.0.1:7401 without http://",
  }),
  inFile("open.yaml", {
    mistake: "a public address on an unsecured cluster",
    wrong: "which other hosts may reach without TLS or without a token",
    where: "$open.yaml:4:43: members[1].http",
    remedy: "run `holdfast cert` and set `security: { tls: tls }`",
  }),
  {
    mistake: "a mistyped key in --set",
    args: ["config", "check", "$sound.yaml", "--set", "timing.tikMs=3"],
    code: 78,
    wrong: "is not a cluster file key",
    where: "flag --set timing.tikMs",
    remedy: "did you mean timing.tickMs?",
    stream: "stdout",
  },
  {
    mistake: "--set without a value",
    args: ["config", "check", "$sound.yaml", "--set", "timing.tickMs"],
    code: 64,
    wrong: "'timing.tickMs' is invalid",
    where: "--set <key=value>",
    remedy: "Expected KEY=VALUE, such as timing.tickMs=20.",
  },
  {
    mistake: "an invalid value in an environment variable",
    args: ["config", "check", "$sound.yaml"],
    environment: { HOLDFAST_TIMING_TICK_MS: "fast" },
    code: 78,
    wrong: 'must be a whole number of milliseconds, got the string "fast"',
    where: "environment HOLDFAST_TIMING_TICK_MS",
    remedy: "use a number from",
    stream: "stdout",
  },
  {
    mistake: "a node ID that is not in the cluster file",
    args: ["server", "--config", "$sound.yaml", "--id", "n9", "--data", "$nowhere"],
    code: 78,
    wrong: "n9 is not a member",
    where: "$sound.yaml",
    remedy: "pass one of n1, n2 with --id",
  },
  {
    mistake: "`server` before `init`",
    args: serverWith("nowhere"),
    code: 73,
    wrong: "data directory $nowhere does not exist",
    where: "$nowhere",
    remedy: "create it with `holdfast init`; otherwise pass the correct path with --data.",
  },
  {
    mistake: "an uninitialized data directory, such as an unmounted disk",
    args: serverWith("folder"),
    code: 73,
    wrong: "is not a data directory: it has no identity.json",
    where: "$folder",
    remedy: "Find the original directory (is a disk unmounted?)",
  },
  {
    mistake: "a file as the data directory",
    args: serverWith("sound.yaml"),
    code: 73,
    wrong: "is not a directory",
    where: "$sound.yaml",
    remedy: "Fix the path, its owner or its permissions",
  },
  {
    mistake: "a data directory whose parent is a file",
    args: initWith("$sound.yaml/n3"),
    code: 73,
    wrong: "not a directory",
    where: "cannot create the data directory $sound.yaml/n3",
    remedy: "Fix the path, its owner or its permissions",
  },
  {
    mistake: "an empty --data from an unset variable",
    args: initWith(""),
    code: 64,
    wrong: "The value must not be empty",
    where: "--data <dir>",
    remedy: "(is a variable unset?)",
  },
  {
    mistake: "`doctor` on a missing directory",
    args: ["doctor", "$nowhere"],
    code: 73,
    wrong: "data directory $nowhere does not exist",
    where: "$nowhere",
    remedy: "pass the correct path with --data",
  },
  {
    mistake: "`doctor` with an empty path from an unset variable",
    args: ["doctor", ""],
    code: 64,
    wrong: "is empty",
    where: "the data directory path",
    remedy: "(is a variable unset?)",
  },
  {
    mistake: "`log dump` on a directory that is not a data directory",
    args: ["log", "dump", "$folder"],
    code: 73,
    wrong: "is not a data directory",
    where: "$folder",
    remedy: "pass the correct path with --data",
  },
  {
    mistake: "`log dump` with --from greater than --to",
    args: ["log", "dump", "$folder", "--from", "5", "--to", "3"],
    code: 64,
    wrong: "must not be",
    where: "--from (5)",
    remedy: "greater than --to (3)",
  },
  {
    mistake: "`dev` on a non-empty directory that it did not create",
    args: ["dev", "--data", "$full"],
    code: 73,
    wrong: "is not empty and was not created by `holdfast dev`",
    where: "$full",
    remedy: "Choose another directory with --data.",
  },
];

const serving: readonly Mistake[] = [
  {
    mistake: "`dev` on a port that is in use",
    args: ["dev", "--data", "$nowhere-dev", "--port", "$n1-port"],
    code: 71,
    wrong: "is in use",
    where: "port $n1-port",
    remedy: "Choose other ports with --port",
  },
  {
    mistake: "an out-of-range TTL",
    args: ["acquire", "x", "--ttl", "1000h"],
    code: 64,
    wrong: "must be",
    where: "--ttl",
    remedy: "at most 21d",
  },
  {
    mistake: "an out-of-range lock-delay",
    args: ["acquire", "x", "--lock-delay", "10h", "--ttl", "1m"],
    code: 64,
    wrong: "must be",
    where: "--lock-delay",
    remedy: "at most 1m",
  },
  {
    mistake: "an out-of-range setting, with an explicit --endpoint",
    args: ["cluster", "settings", "set", "lockDelayMs", "99999999999", "--endpoint", "http://$node"],
    environment: { HOLDFAST_ENDPOINTS: "" },
    code: 64,
    wrong: "must be",
    where: "lockDelayMs",
    remedy: "between 0 and 60000 ms",
  },
  {
    mistake: "`acquire` without a TTL",
    args: ["acquire", "x"],
    code: 64,
    wrong: "nothing renews the lock",
    where: "--ttl is required",
    remedy: "such as --ttl 10m. To renew the lock instead, use --keep or `holdfast run`.",
  },
  {
    mistake: "`session create` without a TTL",
    args: ["session", "create"],
    code: 64,
    wrong: "nothing renews the session",
    where: "--ttl is required",
    remedy: "such as --ttl 10m",
  },
  {
    mistake: "`acquire` on a semaphore that does not exist",
    args: ["acquire", "nothing", "--permits", "1", "--ttl", "1m"],
    code: 1,
    wrong: 'Semaphore "nothing" does not exist',
    where: "nothing",
    remedy: "create it with `holdfast semaphore set nothing --capacity N`",
  },
  {
    mistake: "`run` on a semaphore that does not exist",
    args: ["run", "nothing", "--permits", "1", "--", "true"],
    code: 64,
    wrong: 'Semaphore "nothing" does not exist',
    where: "nothing",
    remedy: "create it with `holdfast semaphore set nothing --capacity N`",
  },
  {
    mistake: "a request for more permits than the capacity",
    args: ["acquire", "three", "--permits", "5", "-n", "--ttl", "1m"],
    code: 64,
    wrong: "the semaphore's capacity is 3",
    where: "Cannot grant 5 permits",
    remedy:
      "Request fewer permits with --permits, or raise the capacity with `holdfast semaphore set NAME --capacity N`.",
  },
  {
    mistake: "--slots with a --capacity below the semaphore's",
    args: ["acquire", "three", "--slots", "1", "--capacity", "2", "-n", "--ttl", "1m"],
    code: 1,
    wrong: "has capacity 3",
    where: "three",
    remedy: "Omit --capacity, or resize the semaphore with `holdfast semaphore set NAME --capacity N`.",
  },
  {
    mistake: "--permits on a name that is in use as a lock",
    args: ["acquire", "held", "--permits", "1", "-n", "--ttl", "1m"],
    code: 1,
    wrong: "is in use as a lock",
    where: "held",
    remedy: "Use a different name",
  },
  {
    mistake: "deleting a semaphore that has holders",
    args: ["semaphore", "delete", "three"],
    code: 1,
    wrong: "is in use (holders: 1,",
    where: "three",
    remedy: "`holdfast semaphore show NAME` lists its holders and waiters",
  },
  {
    mistake: "a session that no longer exists",
    args: ["acquire", "x", "-n", "--session", "0123456789abcdef00"],
    code: 1,
    wrong: "No session with this ID exists",
    where: "session",
    remedy: "open one with `holdfast session create --ttl 10m`",
  },
  {
    mistake: "`session kill` with an unknown ref",
    args: ["session", "kill", "0123456789abcdef", "--reason", "gone"],
    code: 1,
    wrong: "No session with this ID exists",
    where: "session",
    remedy: "List live sessions with `holdfast session ls`",
  },
  {
    mistake: "releasing another session's claim",
    args: ["release", "$claim", "--session", "$other-session"],
    code: 77,
    wrong: "belongs to another session",
    where: "This claim",
    remedy: "Pass the session that created the claim with --session or HOLDFAST_SESSION",
  },
  {
    mistake: "releasing a mistyped claim ID",
    args: ["release", "no-such-claim", "--session", "$other-session"],
    code: 0,
    wrong: "not held, so nothing was released",
    where: "no-such-claim",
    remedy: "`holdfast show NAME` lists the claim that holds a lock",
  },
  {
    mistake: "a claim file that already exists",
    args: ["acquire", "x", "-n", "--claim-file", "$sound.yaml", "--ttl", "1m"],
    code: 73,
    wrong: "already exists",
    where: "the claim file $sound.yaml",
    remedy: "or delete the file",
  },
  {
    mistake: "a claim file in a missing directory",
    args: ["acquire", "x", "-n", "--claim-file", "$nowhere/claim", "--ttl", "1m"],
    code: 73,
    wrong: "no such file or directory",
    where: "cannot write the claim file $nowhere/claim",
    remedy: "Choose a path in an existing, writable directory.",
  },
  {
    mistake: "a token on the command line",
    args: ["ls", "--token", "hft_seen-by-everybody"],
    code: 64,
    wrong: "any user on this host could read it",
    where: "--token",
    remedy: "save the token to a file and pass --token-file",
  },
  {
    mistake: "a missing token file",
    args: ["ls", "--token-file", "$nowhere/token"],
    code: 64,
    wrong: "cannot be read",
    where: "$nowhere/token",
    remedy: "HOLDFAST_TOKEN_FILE points to",
  },
  {
    mistake: "a truncated sequencer",
    args: ["check", "hf1.half"],
    code: 1,
    wrong: "pass each sequencer exactly",
    where: "sequencer",
    remedy: "as it appears in the output of `acquire` or in $HOLDFAST_SEQUENCER",
  },
  {
    mistake: "`run` with a command that does not exist",
    args: ["run", "x", "--", "no-such-command"],
    code: 127,
    wrong: "command not found",
    where: 'cannot run "no-such-command"',
    remedy: "Check the command name after --",
    needsProcess: true,
  },
  {
    mistake: "`run` with a file that is not executable",
    args: ["run", "x", "--", "$sound.yaml"],
    code: 126,
    wrong: "permission denied",
    where: 'cannot run "$sound.yaml"',
    remedy: "make the file executable (chmod +x)",
    needsProcess: true,
  },
  {
    mistake: "a leadership transfer to an unknown member",
    args: ["cluster", "transfer-leadership", "--to", "n9"],
    code: 64,
    wrong: "must be one of",
    where: "--to",
    remedy: "n1, n2, n3",
  },
  {
    mistake: "moving a member to an unreachable HTTP address",
    args: ["cluster", "add", "n3", "--peer", "$n3-peer", "--http", "$nobody"],
    code: 69,
    wrong: "no node responded",
    where: "--http $nobody",
    remedy: "Start n3 at that address and retry",
  },
  {
    mistake: "moving a member to another member's address",
    args: ["cluster", "add", "n3", "--peer", "$n3-peer", "--http", "$node"],
    code: 64,
    wrong: "is n1, not n3",
    where: "--http $node",
    remedy: "Pass the address of n3",
  },
  {
    mistake: "moving a member to an unreachable peer address",
    args: ["cluster", "add", "n3", "--peer", "$nobody", "--http", "$n3-http"],
    code: 69,
    wrong: "cannot connect to",
    where: "--peer $nobody",
    remedy: "Start n3 at that address and retry",
  },
  {
    mistake: "an https endpoint for a node without TLS",
    args: ["ls", "--endpoint", "https://$node", "--timeout", "3s"],
    code: 69,
    wrong: "does not use TLS",
    where: "https://$node",
    remedy: "use the endpoint http://$node",
  },
  {
    mistake: "a member's peer port as the endpoint",
    args: ["ls", "--endpoint", "http://$peer", "--timeout", "1s"],
    code: 69,
    wrong: "no node is responding",
    where: "tried: http://$peer",
    remedy: "Pass a node's `http` address, not its `peer` address",
  },
  {
    mistake: "`init` on an existing data directory",
    args: initWith("$n3"),
    code: 73,
    wrong: "is not empty: it contains",
    where: "$n3",
    remedy: "Choose another one, or start this one with `holdfast server`",
  },
  {
    mistake: "a second server on the same data directory",
    args: serverWith("n3"),
    code: 73,
    wrong: "is in use by another process",
    where: "$n3",
    remedy: "Stop the process that is using it, or give this node its own directory.",
    needsProcess: true,
  },
  {
    mistake: "`doctor` on a running node",
    args: ["doctor", "$n3"],
    code: 73,
    wrong: "is in use by another process",
    where: "$n3",
    remedy: "Stop the process that is using it",
    needsProcess: true,
  },
  {
    mistake: "`log dump` on a running node",
    args: ["log", "dump", "$n3"],
    code: 73,
    wrong: "is in use by another process",
    where: "$n3",
    remedy: "Stop the process that is using it",
    needsProcess: true,
  },
  {
    mistake: "a server port that is in use",
    args: serverWith("fresh"),
    code: 71,
    wrong: "the port is in use by another process",
    where: "cannot listen for peers on $n3-peer",
    remedy:
      "Stop the process that is using the address, unless it is a node that the quorum needs, or change this node's address in the cluster file.",
  },
  {
    mistake: "starting a copy of a running node's directory",
    args: serverWith("copy", { config: "twin.yaml" }),
    code: 78,
    wrong: "is already running as another process",
    where: "n3@",
    remedy: "stop the copy; a second member needs its own directory",
    needsProcess: true,
  },
];

const withoutN3: readonly Mistake[] = [
  {
    mistake: "another node's data directory",
    args: serverWith("n2"),
    code: 78,
    wrong: "belongs to node n2, not n3",
    where: "$n2",
    remedy: "Pass this node's own directory with --data, or the --id and --config that match this directory",
  },
  {
    mistake: "another cluster's data directory",
    args: serverWith("elsewhere"),
    code: 78,
    wrong: "belongs to cluster other, not example",
    where: "$elsewhere",
    remedy: "Pass this node's own directory with --data",
  },
  {
    mistake: "a wiped node under its old name",
    args: serverWith("fresh"),
    code: 78,
    wrong: "n3 has a new data directory, but this cluster knows",
    where: "n3@",
    remedy: "Start it with its original directory",
    needsProcess: true,
  },
  {
    mistake: "a data directory whose store is missing",
    args: serverWith("lost"),
    code: 70,
    wrong: "has lost data: the store is missing",
    where: "$lost",
    remedy: "restore the complete latest copy; otherwise leave it as it is",
  },
  {
    mistake: "a damaged data directory",
    args: serverWith("damaged"),
    code: 70,
    wrong: "is damaged",
    where: "$damaged",
    remedy: "Never just delete it: an empty directory gives the node a new identity.",
  },
  {
    mistake: "`doctor` on damaged data",
    args: ["doctor", "$damaged"],
    code: 70,
    wrong: "damaged: ",
    where: "$damaged",
    remedy: "restore the complete latest copy; otherwise leave it as it is",
    stream: "stdout",
  },
  {
    mistake: "`log dump` on damaged data",
    args: ["log", "dump", "$damaged"],
    code: 70,
    wrong: "is damaged",
    where: "$damaged",
    remedy: "restore the complete latest copy; otherwise leave it as it is",
  },
];

const withoutQuorum: readonly Mistake[] = [
  {
    mistake: "`acquire` without quorum",
    args: ["acquire", "x", "-n", "--timeout", "4s", "--ttl", "1m"],
    code: 69,
    wrong: "the cluster is currently unavailable",
    where: "Tried: http://$node",
    remedy: "quorum may be lost. Check `holdfast cluster status`",
  },
  {
    mistake: "`run` without quorum",
    args: ["run", "x", "-n", "--timeout", "4s", "--", "true"],
    code: 69,
    wrong: "the cluster is currently unavailable",
    where: "Tried: http://$node",
    remedy: "quorum may be lost. Check `holdfast cluster status`",
    needsProcess: true,
  },
  {
    mistake: "`cluster status` without quorum",
    args: ["cluster", "status"],
    code: 69,
    wrong: "the cluster has no leader",
    where: "n1 reports that",
    remedy: "Start any that are down",
  },
];

export const mistakes: Readonly<Record<MistakeStage, readonly Mistake[]>> = {
  alone,
  serving,
  "without-n3": withoutN3,
  "without-quorum": withoutQuorum,
};
