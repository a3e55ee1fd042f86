/** Runs a command line and returns its exit code. This is the only place where thrown errors are printed. */

import { fstatSync, writeFileSync } from "node:fs";
import { CommanderError } from "commander";
import { asFailure, type CliFailure, exitCodes } from "./exit-codes.ts";
import { outputFormatOf } from "./options.ts";
import { createOutput, type Output } from "./output.ts";
import { createProgram } from "./program.ts";
import { version } from "./version.ts";

/** Runs the CLI. `argv` excludes the program name. Never rejects. */
export async function main(argv: readonly string[]): Promise<number> {
  const code = await execute(argv);
  if (code === exitCodes.ok || !isAgentHook(argv)) return code;
  return (await import("./commands/mcp-hook.ts")).failedHookExitCode(code);
}

/** Reads the arguments directly, because they may have failed to parse. */
function isAgentHook(argv: readonly string[]): boolean {
  const at = argv.indexOf("--hook");
  return argv[0] === "mcp" && at !== -1 && argv[at + 1] !== "pre-commit";
}

async function execute(argv: readonly string[]): Promise<number> {
  cleanVariables();
  const format = outputFormatOf(argv, process.env);
  const output = createOutput(format);
  guardStreams(output);
  let code: number = exitCodes.ok;
  // In text mode, commander prints its own messages. With JSON output, they are collected and printed as one
  // object.
  const messages: string[] = [];
  const commanderOutput = format === "text" ? {} : { writeErr: (text: string) => void messages.push(text) };
  const program = createProgram(
    { argv, output: commanderOutput, ended: (exitCode) => (code = exitCode) },
    version(),
  );
  const report = async (failure: CliFailure): Promise<void> => {
    const command = program.commands.find((one) => one.name() === program.args[0]);
    if (command?.name() !== "server") return output.failure(failure);
    const { asLogLine } = await import("./server-log.ts");
    output.failure(asLogLine(failure, command.getOptionValue("id")));
  };
  try {
    await program.parseAsync([...argv], { from: "user" });
    return code;
  } catch (error) {
    if (!(error instanceof CommanderError)) {
      const failure = asFailure(error);
      await report(failure);
      return failure.exitCode;
    }
    if (error.exitCode === 0) return exitCodes.ok;
    if (format !== "text") {
      const text = messages.join("").trim();
      const detail =
        error.code === "commander.help" ? formatMissingCommand(text) : text.replace(/^error: /, "");
      await report({ exitCode: exitCodes.usage, code: "usage", detail });
    }
    return exitCodes.usage;
  }
}

/** Formats the error for a missing subcommand. `help` is the help text of the parent command. */
function formatMissingCommand(help: string): string {
  const [, group = "holdfast"] = /^Usage: (holdfast(?: [a-z]+)*)/.exec(help) ?? [];
  return `missing command after ${group}\nSee: ${group} --help`;
}

/** Removes the CR that a CRLF environment file leaves in HOLDFAST_ variables, and treats empty ones as unset. */
function cleanVariables(): void {
  for (const [name, given = ""] of Object.entries(process.env)) {
    if (!name.startsWith("HOLDFAST_")) continue;
    // A note is data from an enclosing run.
    const value = name === "HOLDFAST_NOTE" ? given : given.replace(/\r$/, "");
    if (value === "") delete process.env[name];
    else if (value !== given) process.env[name] = value;
  }
}

/**
 * Fails the command if its output cannot be written, because a script would otherwise continue with
 * incomplete output. Two kinds of error are ignored: a closed stdout pipe (`holdfast ls | head -1`), and any
 * error on stderr. If `run` exited on these errors, its command would keep running while the lock expired.
 */
function guardStreams(output: Output): void {
  const fail = (error: NodeJS.ErrnoException): void => {
    if (error.code === "EPIPE") return;
    const detail = `cannot write to stdout (${error.message}), so the output is incomplete. The command may still have taken effect.\nFree some space, or redirect the output elsewhere.`;
    output.failure({ exitCode: exitCodes.fault, code: "output-failed", detail });
    process.exit(exitCodes.fault);
  };
  process.stdout.on("error", fail);
  process.stderr.on("error", () => {});
  if (!isFile(process.stdout)) return;
  // Use `writeFileSync`, which avoids two problems when stdout is a file. Node.js ignores short writes, and
  // it emits errors too late for a short-lived command to see them.
  process.stdout._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(process.stdout.fd, chunk);
    } catch (error) {
      fail(error as NodeJS.ErrnoException);
    }
    done();
  };
}

function isFile({ fd, isTTY }: typeof process.stdout): boolean {
  // Worker threads have no file descriptor.
  if (isTTY || fd === undefined) return false;
  const stat = fstatSync(fd);
  return stat.isFile() || stat.isCharacterDevice();
}
