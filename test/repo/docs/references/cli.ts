/** The CLI reference: every command, option and environment variable. */
import type { Command, Option } from "commander";
import { createProgram } from "../../../../src/cli/program.ts";
import { capitalize, code, page, plain, table } from "./markdown.ts";

/** Environment variables that are not tied to a CLI option. */
const otherVariables = {
  HOLDFAST_TOKEN: "The access token itself. Takes precedence over `HOLDFAST_TOKEN_FILE`.",
  HOLDFAST_OIDC_AUDIENCE:
    "In GitHub Actions: authenticate with the job's JWT for this audience, unless a token is set.",
  HOLDFAST_NODE_OPTIONS:
    "Internal: the archive's launcher passes `NODE_OPTIONS` to the command of a run in it.",
};

export const runVariables = {
  HOLDFAST_LOCK: "The lock or semaphore name.",
  HOLDFAST_MODE: "`exclusive`, `shared` or `semaphore`.",
  HOLDFAST_FENCE: "The fencing token.",
  HOLDFAST_SEQUENCER: "The grant's sequencer, for `holdfast check`.",
  HOLDFAST_SEQUENCERS: "With `--also`: all sequencers, separated by spaces.",
  HOLDFAST_SLOT: "With `--slots`: the first slot number.",
  HOLDFAST_SLOTS: "With `--slots`: all slot numbers, such as `0,3`.",
  HOLDFAST_NOTE:
    "The lock's note at the time of the grant, or empty. A run for permits passes on the enclosing run's.",
  HOLDFAST_CLAIM: "The claim ID.",
  HOLDFAST_CLAIMS: "All enclosing runs' claim IDs, space-separated, for nested runs.",
  HOLDFAST_MONITORED: "Those of monitored jobs.",
  HOLDFAST_SCHEDULED_AT:
    "With `--schedule`, the scheduled time that the run is for, such as `2027-01-04T03:00:00Z`.",
  HOLDFAST_RUNS: "Random markers by which runs recognize their processes.",
  HOLDFAST_SESSION: "The session ID. It is a secret: it can release the lock.",
  HOLDFAST_RUN_SESSION: "The session ID again, if a run opened the session. Nested runs read it.",
  HOLDFAST_ENDPOINTS: "The configured nodes, then the discovered ones.",
  HOLDFAST_OWNER: "The claim's owner.",
};

const nameOf = (command: Command): string =>
  command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;

const allOf = (command: Command): readonly Command[] =>
  command.commands.flatMap((one) => [one, ...allOf(one)]);

const optionsOf = (command: Command): readonly Option[] => command.options.filter(({ hidden }) => !hidden);

const optionRow = (command: Command, option: Option): readonly string[] => [
  code(option.flags),
  plain(capitalize(command.createHelp().optionDescription(option))),
];

function examplesOf(command: Command): string {
  let help = "";
  command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
  const lines = [...help.matchAll(/^ {2}(?:\$ |(?=# ))(.*)$/gm)].map(([, line]) => line);
  return ["```text", ...lines, "```"].join("\n");
}

export function cliPage(): string {
  const program = createProgram({ argv: [], ended: () => {} }, "0");
  const commands = allOf(program).filter(
    (command) => command.commands.length === 0 || optionsOf(command).length > 1,
  );
  const whoami = commands.find((command) => nameOf(command) === "holdfast whoami") as Command;
  const common = optionsOf(whoami);
  const isCommon = ({ flags, description }: Option): boolean =>
    common.some((one) => one.flags === flags && one.description === description);
  const variables = new Map(
    commands
      .flatMap(optionsOf)
      .flatMap(({ envVar, long }) => (envVar ? [[envVar, `Default for \`${long}\`.`]] : [])),
  );
  const described = (all: Iterable<readonly [string, string]>): string =>
    table(
      ["Variable", "Meaning"],
      Array.from(all, ([name, meaning]) => [code(name), meaning]),
    );
  return page(
    "CLI reference",
    "`holdfast COMMAND --help` prints the same text. See also the [exit codes](../operations/troubleshooting.md#exit-codes).",
    table(
      ["Command", "Purpose"],
      commands.map((command) => [
        `[${code(nameOf(command))}](#${nameOf(command).replaceAll(" ", "-")})`,
        plain(capitalize(command.summary())),
      ]),
    ),
    "## Common options",
    "Every command accepts `--output`. Those that connect to a cluster also accept the others.",
    table(
      ["Option", "Description"],
      common.map((option) => optionRow(whoami, option)),
    ),
    "## Environment variables",
    "An empty variable counts as unset. Each [key of the cluster file](configuration-keys.md) has a variable too.",
    described([...variables, ...Object.entries(otherVariables)]),
    "### Variables set by run and elect",
    described(Object.entries(runVariables)),
    ...commands.flatMap((command) => [
      `## ${nameOf(command)}`,
      code(`${nameOf(command)} ${command.usage()}`),
      plain(
        capitalize(command.description())
          .replace(/(?<!\.)(\n\n|$)/, ".$1")
          .replace(/\.\.$/, "."),
      ),
      table(
        ["Argument or option", "Description"],
        [
          ...command.registeredArguments.map((one) => [code(one.name()), plain(capitalize(one.description))]),
          ...optionsOf(command).flatMap((option) => (isCommon(option) ? [] : [optionRow(command, option)])),
        ],
      ),
      examplesOf(command),
    ]),
  );
}
