/** Runs a command line and returns its exit code. This is the only place where thrown errors are printed. */
import { CommanderError } from "commander";
import { asFailure, type CliFailure, exitCodes } from "./exit-codes.ts";
import { outputFormatOf } from "./options.ts";
import { createOutput } from "./output.ts";
import { createProgram } from "./program.ts";
import { guardStreams } from "./streams.ts";
import { version } from "./version.ts";

/** Runs the CLI. `argv` excludes the program name. Never rejects. */
export async function main(argv: readonly string[]): Promise<number> {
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
