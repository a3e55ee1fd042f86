/**
 * Generates shell completion scripts from the command tree: commands, options, and the values of options with
 * fixed choices. Completion never queries a cluster.
 */
import { type Command, Option } from "commander";
import { shellQuote } from "../base/shell-quote.ts";
import type { Invocation } from "./declare.ts";
import { usageError } from "./exit-codes.ts";

export const shells = ["bash", "zsh", "fish"] as const;
export type ShellName = (typeof shells)[number];

/** One command, as seen by a completion script. */
interface Node {
  /** The words after `holdfast`, joined by spaces. Empty for the root command. */
  readonly path: string;
  readonly children: readonly { readonly name: string; readonly summary: string }[];
  readonly options: readonly ReturnType<typeof flagOf>[];
}

/**
 * Returns the handler for `holdfast completion`. `program` is the same command tree that parses the command
 * line.
 */
export function completionOf(program: Command) {
  return async ({ operands, output }: Invocation): Promise<void> => {
    const shell = shells.find((name) => name === operands[0]);
    if (shell === undefined)
      throw usageError(`unsupported shell ${operands[0]}: expected one of ${shells.join(", ")}`);
    const script = completionScript(shell, program);
    output.line({ shell, script }, script);
  };
}

export function completionScript(shell: ShellName, program: Command): string {
  return { bash, zsh, fish }[shell](nodesOf(program, ""));
}

function nodesOf(command: Command, path: string): readonly Node[] {
  const children = command.commands.map((child) => ({ name: child.name(), summary: child.summary() }));
  // Every command has `--help`, but commander does not list it among the options.
  const options = [
    ...command.options.filter(({ hidden }) => !hidden),
    new Option("-h, --help", "print this help"),
  ];
  const below = command.commands.flatMap((child) => nodesOf(child, `${path} ${child.name()}`.trim()));
  return [{ path, children, options: options.map(flagOf) }, ...below];
}

function flagOf({ short, long, description, required, argChoices: choices = [] }: Option) {
  const words = [short, long].filter((word) => typeof word === "string");
  return { words, description, takesValue: required, choices };
}

/**
 * The script finds the longest known command path before the cursor and offers what can follow it. Words
 * after `--` belong to another program and are completed as file names.
 */
function bash(nodes: readonly Node[]): string {
  const words = nodes.map(
    ({ path, children, options }) =>
      `    ${shellQuote(path)}) echo ${shellQuote([...children.map(({ name }) => name), ...options.flatMap((flag) => flag.words)].join(" "))} ;;`,
  );
  const values = nodes.flatMap(({ path, options }) =>
    options.flatMap(({ words: flags, choices, takesValue }) =>
      takesValue
        ? flags.map(
            (flag) => `    ${shellQuote(`${path} ${flag}`.trim())}) echo ${shellQuote(choices.join(" "))} ;;`,
          )
        : [],
    ),
  );
  return `# bash completion for holdfast: eval "$(holdfast completion bash)"
_holdfast_words() {
  case "$1" in
${words.join("\n")}
  esac
}
_holdfast_values() {
  case "$1" in
${values.join("\n")}
    *) return 1 ;;
  esac
}
_holdfast() {
  local current="\${COMP_WORDS[COMP_CWORD]}" before="\${COMP_WORDS[COMP_CWORD-1]}" path="" next word values
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [ "$word" = "--" ] && { COMPREPLY=($(compgen -f -- "$current")); return; }
    next="\${path:+$path }$word"
    [ -n "$(_holdfast_words "$next")" ] && path="$next"
  done
  if values="$(_holdfast_values "\${path:+$path }$before")"; then
    if [ -n "$values" ]; then COMPREPLY=($(compgen -W "$values" -- "$current"))
    else COMPREPLY=($(compgen -f -- "$current")); fi
    return
  fi
  COMPREPLY=($(compgen -W "$(_holdfast_words "$path")" -- "$current"))
}
complete -F _holdfast holdfast
`;
}

/** Escapes colons and brackets, which are special to `_describe` and `_arguments`. */
function escapeZsh(text: string): string {
  return text.replace(/[[\]:\\]/g, "\\$&");
}

function zsh(nodes: readonly Node[]): string {
  const functions = nodes.map(({ path, children, options }) => {
    const specs = options.map(({ words, description, takesValue, choices }) => {
      const text = `[${escapeZsh(description)}]`;
      const value = takesValue ? `:value:${choices.length > 0 ? `(${choices.join(" ")})` : "_files"}` : "";
      if (words.length === 1) return shellQuote(`${words[0]}${text}${value}`);
      return `${shellQuote(`(${words.join(" ")})`)}{${words.join(",")}}${shellQuote(`${text}${value}`)}`;
    });
    const name = functionName(path);
    if (children.length === 0) {
      return `${name}() {\n  _arguments -s \\\n    ${[...specs, "'*::: :_default'"].join(" \\\n    ")}\n}`;
    }
    const listed = children.map((child) => `    ${shellQuote(`${child.name}:${escapeZsh(child.summary)}`)}`);
    const cases = children.map(
      (child) => `      ${child.name}) ${functionName(`${path} ${child.name}`.trim())} ;;`,
    );
    return `${name}() {
  local state
  local -a commands=(
${listed.join("\n")}
  )
  _arguments -C \\
    ${[...specs, "'1: :->command'", "'*:: :->rest'"].join(" \\\n    ")}
  case $state in
    command) _describe command commands ;;
    rest) case $words[1] in
${cases.join("\n")}
    esac ;;
  esac
}`;
  });
  return `#compdef holdfast
# zsh completion for holdfast: eval "$(holdfast completion zsh)"
${functions.join("\n")}
compdef _holdfast holdfast
`;
}

function functionName(path: string): string {
  return `_holdfast${path === "" ? "" : `_${path.replaceAll(/[ -]/g, "_")}`}`;
}

function fish(nodes: readonly Node[]): string {
  const lines = nodes.flatMap(({ path, children, options }) => {
    const at = `complete -c holdfast -n ${shellQuote(`__holdfast_at ${path}`.trim())}`;
    return [
      ...children.map(({ name, summary }) => `${at} -f -a ${shellQuote(name)} -d ${shellQuote(summary)}`),
      ...options.map(({ words, description, takesValue, choices }) => {
        const flags = words.map((word) =>
          word.startsWith("--") ? `-l ${word.slice(2)}` : `-s ${word.slice(1)}`,
        );
        const values = choices.length > 0 ? ` -f -a ${shellQuote(choices.join(" "))}` : "";
        return `${at} ${flags.join(" ")}${takesValue ? ` -r${values}` : ""} -d ${shellQuote(description)}`;
      }),
    ];
  });
  const paths = nodes.filter(({ path }) => path !== "").map(({ path }) => shellQuote(path));
  return `# fish completion for holdfast: holdfast completion fish | source
set -g __holdfast_paths ${paths.join(" ")}
function __holdfast_at
  set -l path
  for word in (commandline -opc)[2..-1]
    if test "$word" = --
      return 1
    end
    set -l next (string join ' ' $path $word)
    if contains -- "$next" $__holdfast_paths
      set path (string split ' ' -- $next)
    end
  end
  test "$path" = "$argv"
end
${lines.join("\n")}
`;
}
