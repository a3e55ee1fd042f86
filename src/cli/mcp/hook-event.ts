/**
 * Parses the JSON event that an agent's client passes to a hook on stdin. Claude Code, Codex, Gemini CLI,
 * Cursor and VS Code send the same fields under slightly different names. Read-only tools are filtered out
 * here, because VS Code calls a hook for every tool regardless of configuration.
 */
import { isObject, parseObject } from "../../base/json.ts";
import { agentName } from "./agent-names.ts";

/** `name` is the agent's or subagent's name, as known to the tools of `holdfast mcp`. */
export type HookEvent =
  /** A tool is about to modify files. */
  | {
      readonly kind: "edit";
      readonly name: string;
      readonly folder: string;
      readonly paths: readonly string[];
    }
  /** A tool that always modifies a file, with arguments in an unknown format. */
  | { readonly kind: "unknown-edit"; readonly tool: string }
  /** A call to one of the MCP server's locking tools. `agent` is the call's argument of that name. */
  | { readonly kind: "lock"; readonly name: string; readonly agent: unknown }
  /** The agent and its subagents have finished. */
  | { readonly kind: "end"; readonly name: string }
  | { readonly kind: "other" };

/** Leaves space for a subagent's suffix within `agentNameMax`. */
const sessionMax = 64;

const before = /^(?:pretooluse|beforetool)$/i;
const turnEnd = /^(?:stop|stopfailure|afteragent|interrupt)$/i;
const sessionEnd = /^sessionend$/i;
const changing = /edit|write|replace|patch|create|insert|delete|remove|move|rename/i;
/** Other tools that match `changing`, such as `TodoWrite`, may have nothing to do with files. */
const fileTools =
  /^(?:Edit|Write|NotebookEdit|Delete|apply_patch|write_file|replace|create_file|editFiles|edit_notebook_file|\w+_in(?:to)?_file)$/;
const locking = /(?:^|[_:])(?:take|wait_for|release)_lock$/;

/** Returns undefined if the string is not a hook event. */
export function parseHookEvent(text: string): HookEvent | undefined {
  const event = parseObject(text);
  if (event === undefined) return undefined;
  const first = (...names: readonly string[]): string =>
    String(names.map((name) => event[name]).find((value) => typeof value === "string" && value !== "") ?? "");
  const eventName = first("hook_event_name", "hookEventName");
  const session = first("session_id", "sessionId", "conversation_id").slice(0, sessionMax);
  if (eventName === "") return undefined;
  if (session === "") return before.test(eventName) ? undefined : { kind: "other" };
  const name = agentName(session, first("agent_id"));
  const isFinished = turnEnd.test(eventName) && name === session && !hasSubagents(event["background_tasks"]);
  if (isFinished || sessionEnd.test(eventName)) return { kind: "end", name: session };
  if (!before.test(eventName)) return { kind: "other" };
  const tool = first("tool_name", "toolName");
  const input = event["tool_input"];
  if (locking.test(tool)) return { kind: "lock", name, agent: isObject(input) ? input["agent"] : undefined };
  const paths = changing.test(tool) ? [...new Set(pathsIn(input))] : [];
  if (paths.length > 0) return { kind: "edit", name, folder: first("cwd"), paths };
  return fileTools.test(tool) ? { kind: "unknown-edit", tool } : { kind: "other" };
}

/**
 * Claude Code background task types that never edit files through this session's hook. Any other type,
 * including future ones, is assumed to edit files.
 */
const passiveTasks: ReadonlySet<unknown> = new Set(["shell", "monitor", "MCP task", "cloud session"]);

/**
 * Claude Code also sends `Stop` when the main agent merely pauses. In that case, the event lists the tasks
 * that are still running.
 */
function hasSubagents(tasks: unknown): boolean {
  return Array.isArray(tasks) && tasks.some((task) => isObject(task) && !passiveTasks.has(task["type"]));
}

const pathNames = /^(?:(?:file_?|notebook_?)?path|files)$/i;
/** Matches the file name lines in a Codex patch. */
const patched = /^[ \t]*\*\*\* (?:(?:Add|Update|Delete) File|Move to): *(.*?)\s*$/gm;

/**
 * Returns the file paths in a tool's arguments, at any depth, because some tools modify several files in one
 * call.
 */
function pathsIn(input: unknown, name = ""): readonly string[] {
  if (typeof input === "string") {
    if (pathNames.test(name)) return input === "" ? [] : [input];
    if (!/^(?:command|input|patch)$/.test(name)) return [];
    return [...input.matchAll(patched)].flatMap(([, path = ""]) => (path === "" ? [] : [path]));
  }
  if (Array.isArray(input)) return input.flatMap((one) => pathsIn(one, name));
  return isObject(input) ? Object.entries(input).flatMap(([key, value]) => pathsIn(value, key)) : [];
}
