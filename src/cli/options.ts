/**
 * The option format used in command tables, the options that several commands share, and their value parsers.
 * Environment variables and defaults are registered with commander so that they appear in the help text.
 */
import { resolve } from "node:path";
import { InvalidArgumentError, Option } from "commander";
import { endpointOf, nodeUrl } from "../api/endpoints.ts";
import { parseDuration } from "../base/duration.ts";
import { usageError } from "./exit-codes.ts";
import { type OutputFormat, outputFormats } from "./output.ts";

/** Configures an option further, for example with a parser or a default. */
export type OptionSetup = (option: Option) => Option;

/**
 * Each key is an option's flag syntax. An option whose argument is named `<duration>` is parsed into
 * milliseconds.
 */
export type Options = Readonly<Record<string, string | readonly [description: string, ...OptionSetup[]]>>;

export function optionsOf(options: Options): readonly Option[] {
  return Object.entries(options).map(([flags, about]) => {
    const [description, ...setups] = typeof about === "string" ? [about] : about;
    const option = new Option(flags, description);
    if (flags.includes("<duration>")) option.argParser(durationArgument);
    return setups.reduce((one, setUp) => setUp(one), option);
  });
}

/** Returns the options grouped under their own help heading. */
export function grouped(heading: string, options: Options): Options {
  const below: OptionSetup = (option) => option.helpGroup(heading);
  const moved = Object.entries(options).map(([flags, about]): [string, Options[string]] => {
    const [description, ...setups] = typeof about === "string" ? [about] : about;
    return [flags, [description, ...setups, below]];
  });
  return Object.fromEntries(moved);
}

export const required: OptionSetup = (option) => option.makeOptionMandatory();

export function env(name: string): OptionSetup {
  return (option) => option.env(name);
}

/**
 * Rejects an empty path or name. An empty value usually comes from an unset variable, and would resolve to
 * the working directory.
 */
export const nonEmpty: OptionSetup = (option) =>
  option.argParser((text: string): string => {
    if (text !== "") return text;
    throw new InvalidArgumentError("The value must not be empty (is a variable unset?).");
  });

/** Accepts the name of an access token, but not its secret. */
export const tokenName: OptionSetup = (option) =>
  option.argParser((text: string): string => {
    if (text !== "" && !text.startsWith("hft_")) return text;
    // Not an InvalidArgumentError, because commander would echo the secret in its message.
    throw usageError("--token takes the name of a token to filter by. To authenticate, pass --token-file.");
  });

export function integerRange(min: number, max: number): OptionSetup {
  return (option) =>
    option.argParser((text: string): number => {
      const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
      if (value >= min && value <= max) return value;
      throw new InvalidArgumentError(`Expected an integer from ${min} to ${max}.`);
    });
}

function durationArgument(text: string): number {
  const ms = parseDuration(text.trim());
  if (ms !== undefined) return ms;
  throw new InvalidArgumentError(
    "Expected a duration such as 250ms, 10s, 5m, 1h30m or 30d. A bare number means seconds.",
  );
}

/**
 * Returns the output format from the last `-o` on the command line, falling back to the environment and then
 * to text. Does not use commander, so it works even if parsing failed.
 */
export function outputFormatOf(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): OutputFormat {
  const words = argv.slice(0, argv.includes("--") ? argv.indexOf("--") : argv.length);
  let requested = environment["HOLDFAST_OUTPUT"];
  words.forEach((word, index) => {
    if (word === "-o" || word === "--output") requested = words[index + 1];
    else if (word.startsWith("--output=")) requested = word.slice("--output=".length);
    else if (/^-o[^-]/.test(word)) requested = word.slice(2).replace(/^=/, "");
  });
  return outputFormats.find((format) => format === requested) ?? "text";
}

export const formats: Options = {
  "-o, --output <format>": [
    "output format",
    (option) => option.choices([...outputFormats]).default("text"),
    env("HOLDFAST_OUTPUT"),
  ],
};

/** Options shared by all commands that connect to a cluster. */
export interface ClientFlags {
  readonly endpoint?: readonly string[];
  /** In milliseconds. */
  readonly timeout: number;
  /**
   * True if `--timeout` was given. Requests are then retried until the timeout expires, even if no node is
   * listening.
   */
  readonly hasExplicitTimeout?: boolean;
  readonly output?: OutputFormat;
}

/**
 * Exports the credential file paths as environment variables, so that all requests and child processes use
 * them.
 */
export function exportCredentialFiles({
  ca,
  tokenFile,
}: {
  readonly ca?: string;
  readonly tokenFile?: string;
}): void {
  if (ca !== undefined) process.env["HOLDFAST_CA"] = ca.includes("-----BEGIN") ? ca : resolve(ca);
  if (tokenFile !== undefined) process.env["HOLDFAST_TOKEN_FILE"] = resolve(tokenFile);
}

export const connection = grouped("Connection:", {
  "--endpoint <url>": [
    "URL of a cluster node; repeatable (default: 127.0.0.1:7400, then 7401 and 7402)",
    (option) => option.argParser(collectEndpoints),
    env("HOLDFAST_ENDPOINTS"),
  ],
  "--ca <file>": ["CA certificate for TLS (the cluster's ca.crt)", nonEmpty, env("HOLDFAST_CA")],
  "--token-file <file>": ["file that contains the access token", nonEmpty, env("HOLDFAST_TOKEN_FILE")],
  "--token <token>": [
    "not supported: the token would be visible in the process list",
    (option) =>
      option.hideHelp().argParser(() => {
        // Not an InvalidArgumentError, because commander would echo the token in its message.
        throw usageError(
          "--token is not supported, because any user on this host could read it in the process list: save the token to a file and pass --token-file.",
        );
      }),
  ],
  "--timeout <duration>": [
    "how long to retry if the cluster does not respond",
    (option) => option.argParser(timeoutArgument).default(30_000, "30s"),
  ],
});

/** Makes an option repeatable: its value is the list of all occurrences. */
const repeated: OptionSetup = (option) =>
  option.argParser((text, before: readonly string[] = []) => [...before, text]);

/** Rejects 0. Other tools treat it as "no limit", but here it would make every request time out. */
function timeoutArgument(text: string): number {
  const ms = durationArgument(text);
  if (ms > 0) return ms;
  throw new InvalidArgumentError(
    "Expected a duration greater than 0, such as 10s. The timeout cannot be disabled.",
  );
}

/** Accepts comma-separated endpoints, like the environment variable. */
function collectEndpoints(text: string, previous: readonly string[] = []): readonly string[] {
  const urls = text.split(",").flatMap((part) => (part.trim() === "" ? [] : [endpointUrl(part.trim())]));
  if (urls.length === 0) throw new InvalidArgumentError("Expected a URL such as http://127.0.0.1:7400.");
  return [...previous, ...urls];
}

function endpointUrl(text: string): string {
  const url = nodeUrl(text);
  if (url !== undefined && url.search === "") return endpointOf(text, url);
  throw new InvalidArgumentError("Expected a URL such as http://127.0.0.1:7400.");
}

export const claimGroup = "What to acquire:";

/**
 * Options that select an exclusive lock, a shared lock, or semaphore permits. The short flags match flock(1).
 */
export const target = grouped(claimGroup, {
  "-x, --exclusive": "acquire an exclusive (write) lock (the default)",
  "-s, --shared": "acquire a shared (read) lock",
  "--permits <count>": [
    "acquire this many semaphore permits instead of a lock",
    integerRange(1, 1_000_000_000),
  ],
  "--slots <count>": ["like --permits, but each permit has a unique number: 0, 1, 2, …", integerRange(1, 64)],
  "--capacity <count>": [
    "capacity of the semaphore, if it does not exist yet",
    integerRange(1, 1_000_000_000),
  ],
  "--as <holder>": "hold the lock as a named holder, shared by every command that passes the same name",
  "--latest <what>":
    "coalescing key: among waiters for the same resources with the same key, only the newest keeps waiting",
  "--also <name>": ["also acquire this lock, atomically with the first (repeatable)", repeated],
  "--also-shared <name>": ["like --also, but acquire a shared lock", repeated],
  "--also-permits <count:name>": ["like --also, but acquire semaphore permits, such as 2:pool", repeated],
});

/** Configuration options shared by `init`, `server` and `config check`. */
export interface ConfigOptions {
  /** Overrides for cluster file keys, indexed by key path. */
  readonly set?: ReadonlyMap<string, string>;
}

export const clusterFile: Options = {
  "--config <file>": ["path of the cluster file", nonEmpty, env("HOLDFAST_CONFIG"), required],
};

export const overrides: Options = {
  "--set <key=value>": [
    "override a cluster file key, taking precedence over the file and the environment (repeatable)",
    (option) =>
      option.argParser((text: string, previous: ReadonlyMap<string, string> = new Map()) => {
        const equals = text.indexOf("=");
        if (equals < 1) throw new InvalidArgumentError("Expected KEY=VALUE, such as timing.tickMs=20.");
        return new Map([...previous, [text.slice(0, equals), text.slice(equals + 1)]]);
      }),
  ],
};

/** The ID and data directory of one node. */
export const ownNode: Options = {
  "--id <id>": ["this node's ID in the cluster file", nonEmpty, env("HOLDFAST_ID"), required],
  "--data <dir>": ["this node's data directory", nonEmpty, env("HOLDFAST_DATA"), required],
};

/** The choices of a restore. */
export const restoring: Options = {
  "--tokens <choice>": [
    "restore the backup's access tokens as they were, or as expired (required if it has any)",
    (option) => option.choices(["keep", "expire"]),
  ],
  "--holders-are-gone":
    "assert that all clients of the old cluster have stopped, and do not wait for their leases",
  "--despite-clock": "restore even if the backup's timestamp or fencing tokens are ahead of the clock",
};

export const page: Options = {
  "--limit <count>": [
    "return a single page of this many items (default: all items; 1,000 with -o json)",
    integerRange(1, 1000),
  ],
  "--cursor <cursor>": "continue from the cursor of a previous page",
};
