/** Every `holdfast` command line in the manual and in messages must fit the CLI's declarations. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { expect, it } from "vitest";
import { createProgram } from "../../../src/cli/program.ts";
import { blocksIn, manualPages, spansIn } from "../../support/manual.ts";
import { root } from "../../support/root.ts";

const program = createProgram({ argv: [], ended: () => {} }, "0");
const flagsBelow = ({ options, commands }: Command): readonly string[] => [
  ...options.flatMap(({ long }) => long ?? []),
  ...commands.flatMap(flagsBelow),
];

/** Prose may omit operands and values, so only surplus and unknown words count. */
function mistakeIn(line: string): string | undefined {
  const words = line.split(/\s+/).filter(Boolean);
  let command = program;
  let operands = 0;
  for (let word = words.shift(); word !== undefined && word !== "--"; word = words.shift()) {
    const [name] = word.split("=");
    const option = command.options.find(({ long, short }) => long === name || short === name);
    const subcommand = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    const declared = command.registeredArguments;
    if (["…", "COMMAND", "--help", "help"].includes(word)) return undefined;
    if (option !== undefined) words.splice(0, name === word && (option.required || option.optional) ? 1 : 0);
    else if (/^-./.test(word)) return `unknown option ${word}`;
    else if (subcommand !== undefined && operands === 0) command = subcommand;
    else if (++operands > declared.length && declared.at(-1)?.variadic !== true)
      return `surplus word ${word}`;
  }
  return undefined;
}

function mistakesIn(page: string): readonly string[] {
  const code = [...blocksIn(page, "sh", "yaml", "ini"), ...spansIn(page)].join("\n").replaceAll("\\\n", " ");
  const starts =
    /(?<=(?:^|[|;&(']|exec|--|sudo|until|run:|script:|[A-Z]=\S+|\)) *|^(?:ExecStart=)?\S*bin\/)holdfast (?=([a-z-].*))/gm;
  return [...code.matchAll(starts)].flatMap(([, rest = ""]) => {
    const [line = ""] = rest.replace(/"[^"]*"|(?<= )'[^']*'|\$\([^)]*\)/g, "x").split(/ \d?>|[|;&<)'#]/);
    const mistake = mistakeIn(line);
    return mistake === undefined ? [] : [`${mistake} in: holdfast ${rest}`];
  });
}

it.each(manualPages.filter((page) => !page.endsWith("cli.md")))("the commands in %s are valid", (page) => {
  expect(mistakesIn(readFileSync(join(root, page), "utf8"))).toEqual([]);
});

it.each(manualPages.filter((page) => page.includes("guides/")))("the options that %s names exist", (page) => {
  const flags = spansIn(readFileSync(join(root, page), "utf8")).flatMap(
    (span) => /^--[a-z-]+/.exec(span) ?? [],
  );

  expect(flags.filter((flag) => !flagsBelow(program).includes(flag))).toEqual([]);
});

it("the commands in the messages and comments of the source are valid", () => {
  const files = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" }).filter((file) =>
    /\.(ts|py|go|java)$/.test(file),
  );
  const commands = files.flatMap((file) => {
    const text = readFileSync(join(root, "src", file), "utf8").replace(/\$\{[^}]*\}/g, "$$X");
    return text.match(/(?<=`|(?:"|\\n|`) {2})holdfast [a-z].*?(?=[`"\\\n]|\. )/g) ?? [];
  });
  // An interpolation can stand for any number of words.
  const mistakes = commands
    .flatMap((line) => mistakesIn(`\`${line}\``))
    .filter((text) => !/^\w+ \w+ \S*\$X/.test(text));

  expect(commands.length).toBeGreaterThan(100);
  expect(mistakes).toEqual([]);
});

it.each([
  "`holdfast run a --overdue 1h -- b`",
  "`holdfast cluster transfer-leadership ID`",
  "`holdfast unlock a`",
  "```sh\nexec holdfast run a -- holdfast show b --once c\n```",
])("finds the mistake in %j", (page) => {
  expect(mistakesIn(page)).toHaveLength(1);
});
