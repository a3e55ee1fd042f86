import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { describe, expect, test } from "vitest";
import { completionScript, shells } from "../../src/cli/completion.ts";
import { createProgram } from "../../src/cli/program.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { run } from "./process.ts";

const program = createProgram({ argv: [], ended: () => {} }, "0.0.0");

function allCommands(command: Command): readonly Command[] {
  return [command, ...command.commands.flatMap(allCommands)];
}

function isInstalled(shell: string): boolean {
  return spawnSync(shell, ["--version"]).status === 0;
}

describe.each(shells)("the %s completion script", (shell) => {
  const script = completionScript(shell, program);

  // `history` offers a `--token` of its own, which the other commands hide.
  const withoutHistory = script.replaceAll(/^.*(\bhistory\b|token of this name).*$/gm, "");

  test("includes every command and flag shown in the help", () => {
    for (const command of allCommands(program)) {
      if (command !== program) expect(script).toContain(command.name());
      for (const { long, short, hidden } of command.options) {
        const words = [long, short].filter((word) => word !== undefined && word !== null);
        for (const word of words) {
          const written = shell === "fish" ? word.replace(/^--/, "-l ").replace(/^-(?=\w$)/, "-s ") : word;
          if (hidden) expect(withoutHistory, word).not.toMatch(new RegExp(`${written}(?![\\w-])`));
          else expect(script, word).toContain(written);
        }
      }
    }
  });

  test("is printed by `holdfast completion`", async () => {
    expect(await run(["completion", shell])).toMatchObject({ code: 0, stdout: script, stderr: "" });
  });
});

/** Only bash is required; the other shells are tested if they are installed. */
test.each(shells.filter((shell) => shell === "bash" || isInstalled(shell)))(
  "%s accepts the syntax of its completion script",
  (shell) => {
    // Use a file, because fish does not read a script from a pipe.
    const temporary = temporaryDirectory();
    const file = join(temporary.path, "completion");
    writeFileSync(file, completionScript(shell, program));
    const { status, stderr } = spawnSync(shell, ["-n", file], { encoding: "utf8" });
    temporary.remove();

    expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  },
);

describe("bash completion", () => {
  const script = completionScript("bash", program);

  function completionsOf(...words: readonly string[]): readonly string[] {
    const array = ["holdfast", ...words].map((word) => `'${word}'`).join(" ");
    const invocation = `COMP_WORDS=(${array}); COMP_CWORD=${words.length}; _holdfast; printf '%s\\n' "\${COMPREPLY[@]}"`;
    const { stdout } = spawnSync("bash", ["--norc", "-c", `${script}\n${invocation}`], {
      encoding: "utf8",
      cwd: "/",
    });
    return stdout.trim().split("\n");
  }

  test.each([
    [["ru"], ["run"]],
    [["session", "cr"], ["create"]],
    [["run", "name", "--max"], ["--max-hold"]],
    [["-o", "j"], ["json"]],
    [
      ["run", "name", "--if-held", ""],
      ["fail", "skip"],
    ],
    [["run", "name", "-n", "--", "et"], ["etc"]],
    [
      ["config", "s"],
      ["show", "schema"],
    ],
  ])("completes %j to %j", (words, expected) => {
    expect(completionsOf(...words)).toEqual(expected);
  });
});

test("`completion` rejects an unknown shell and lists the supported ones", async () => {
  const result = await run(["completion", "csh"]);

  expect(result).toMatchObject({ code: 64, stdout: "" });
  expect(result.stderr).toMatchInlineSnapshot(`
    "holdfast: unsupported shell csh: expected one of bash, zsh, fish
    "
  `);
});
