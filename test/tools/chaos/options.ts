/** Parses and validates the arguments of `npm run chaos`. Has no side effects. */
import { parseArgs } from "node:util";
import { type FaultKind, faultKinds } from "./schedule.ts";

export interface ChaosOptions {
  readonly isHelp: boolean;
  readonly profile: "faults" | "production";
  /** For the production profile: a commit, or a folder of release files. Defaults to this checkout. */
  readonly release: string | undefined;
  /** For the production profile: the events to play. Defaults to all. */
  readonly events: readonly string[] | undefined;
  readonly seed: number;
  /** The cluster sizes to run, in sequence. */
  readonly nodes: readonly number[];
  /** The total number of faults per round, across all clusters. */
  readonly faults: number;
  /** The fault kinds to inject. */
  readonly kinds: readonly FaultKind[];
  /** The number of rounds, with increasing seeds. */
  readonly rounds: number;
  /** If set, runs further rounds until this time has elapsed. */
  readonly minutes: number | undefined;
  /** Keep the artifacts even if all checks pass. */
  readonly isKept: boolean;
  readonly json: string | undefined;
  /** The path to a saved history. If set, that history is checked and no cluster is run. */
  readonly judge: string | undefined;
}

/** An invalid argument. The message is shown to the user. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

export const help = `npm run chaos -- [options]

Runs real clusters under process, network, disk and client faults, and checks the history that the clients observed.

  --seed S      determines the faults, their victims and their durations, but not the timing of the workload; default 1
  --faults N    total faults across the clusters of a round; default 34, or 120 with --minutes
  --kinds A,B   inject only these kinds: ${faultKinds.join(", ")}
  --rounds N    run N rounds, with seeds S, S+1, …; default 1
  --minutes M   run further rounds for M minutes
  --nodes 3|5   run only clusters of this size; default a 3-node cluster, then a 5-node cluster
  --keep        keep the history, logs and timeline even if all checks pass
  --json FILE   write the results to FILE as JSON
  --judge FILE  check a saved history.jsonl instead of running a cluster, and time each checker

npm run chaos -- --profile production [--seed S] [--minutes M] [--release R] [--events A,B] [--keep]

Runs applications in every language on a secured cluster behind nginx, through routine events and faults, and checks their ledger.

  --minutes M   how long the applications run; default and minimum 3
  --release R   test this commit or folder of release files; default: build this checkout's
  --events A,B  after the upgrade, play only these events; an unknown name lists them
`;

/** Throws UsageError if an argument is invalid. */
export function parseOptions(args: readonly string[]): ChaosOptions {
  const { values, tokens } = parse(args);
  const { profile } = values;
  if (profile !== "faults" && profile !== "production")
    throw new UsageError(`--profile must be faults or production, not ${profile}`);
  const unsupported =
    profile === "faults" ? ["release", "events"] : ["nodes", "faults", "kinds", "rounds", "json", "judge"];
  for (const token of tokens)
    if (token.kind === "option" && unsupported.includes(token.name))
      throw new UsageError(`--${token.name} does not apply to the profile ${profile}`);
  return {
    isHelp: values.help,
    profile,
    release: values.release,
    events: values.events?.split(","),
    seed: parseInteger("--seed", values.seed, 0, 2 ** 31),
    nodes: values.nodes === undefined ? [3, 5] : [parseNodes(values.nodes)],
    faults: parseInteger(
      "--faults",
      values.faults ?? (values.minutes === undefined ? "34" : "120"),
      1,
      100_000,
    ),
    kinds: values.kinds === undefined ? faultKinds : values.kinds.split(",").map(parseKind),
    rounds: parseInteger("--rounds", values.rounds, 1, 10_000),
    minutes:
      values.minutes === undefined
        ? undefined
        : parseInteger("--minutes", values.minutes, profile === "faults" ? 1 : 3, 10_000),
    isKept: values.keep,
    json: values.json,
    judge: values.judge,
  };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      tokens: true,
      options: {
        profile: { type: "string", default: "faults" },
        release: { type: "string" },
        events: { type: "string" },
        help: { type: "boolean", default: false },
        seed: { type: "string", default: "1" },
        nodes: { type: "string" },
        faults: { type: "string" },
        kinds: { type: "string" },
        rounds: { type: "string", default: "1" },
        minutes: { type: "string" },
        keep: { type: "boolean", default: false },
        json: { type: "string" },
        judge: { type: "string" },
      },
    });
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}

function parseNodes(text: string): number {
  if (text === "3" || text === "5") return Number(text);
  throw new UsageError(`--nodes must be 3 or 5, not ${text}`);
}

function parseKind(text: string): FaultKind {
  const found = faultKinds.find((one) => one === text.trim());
  if (found === undefined)
    throw new UsageError(`--kinds must be one of ${faultKinds.join(", ")}, not ${text}`);
  return found;
}

function parseInteger(option: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new UsageError(`${option} must be an integer from ${min} to ${max}, not ${text}`);
}
