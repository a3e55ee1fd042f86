/** Checks the agent configurations in docs/guides/coding-agents.md against the implementation. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parseHookEvent } from "../../../src/cli/mcp/hook-event.ts";
import { negotiatedVersions, perRequestVersions } from "../../../src/cli/mcp/server.ts";
import { toolList } from "../../../src/cli/mcp/tools.ts";
import { root } from "../../support/root.ts";
import { run } from "../process.ts";

const page = readFileSync(join(root, "docs/guides/coding-agents.md"), "utf8");
const tools = toolList().map(({ name }) => name);

/** Returns the first JSON block below the heading. */
function jsonBelow(heading: string): string {
  return new RegExp(`^#+ ${heading}\\n[^]*?\`\`\`json\\n([^]*?)\`\`\``, "m").exec(page)?.[1] ?? "";
}

const servers = jsonBelow("MCP server");

interface HookEntry {
  readonly matcher?: string;
  readonly command?: string;
  readonly hooks?: readonly HookEntry[];
}

const patch = "*** Begin Patch\n*** Update File: a\n@@\n+x\n*** End Patch";

/**
 * Values from each agent's documentation: the event names, the editing tools and their arguments, and the MCP
 * tool name prefix.
 */
describe.each([
  {
    agent: "Claude Code",
    events: ["PreToolUse", "Stop", "StopFailure", "SessionEnd"],
    edits: { Edit: { file_path: "a" }, Write: { file_path: "a" }, NotebookEdit: { notebook_path: "a" } },
    prefix: "mcp__holdfast__",
  },
  {
    agent: "Codex",
    events: ["PreToolUse", "Stop", "SessionEnd"],
    edits: { apply_patch: { command: patch } },
    prefix: "mcp__holdfast__",
  },
  {
    agent: "Gemini CLI",
    events: ["BeforeTool", "AfterAgent", "SessionEnd"],
    edits: { write_file: { file_path: "a" }, replace: { file_path: "a" } },
    prefix: "mcp_holdfast_",
  },
  {
    agent: "Cursor",
    events: ["preToolUse", "stop", "sessionEnd"],
    edits: { Write: { file_path: "a" }, Delete: { file_path: "a" } },
    prefix: "MCP:",
  },
  {
    agent: "VS Code",
    events: ["PreToolUse", "Stop"],
    edits: {
      create_file: { filePath: "a" },
      insert_edit_into_file: { filePath: "a" },
      replace_string_in_file: { filePath: "a" },
      multi_replace_string_in_file: { replacements: [{ filePath: "a" }] },
      edit_notebook_file: { filePath: "a" },
      apply_patch: { input: patch },
    },
    prefix: "mcp_holdfast_",
  },
])("the documented hook configuration for $agent", ({ agent, events, edits, prefix }) => {
  const { hooks } = JSON.parse(jsonBelow(agent)) as {
    readonly hooks: Readonly<Record<string, readonly HookEntry[]>>;
  };
  const [before = "", ...ends] = events;
  /**
   * Returns the event as the hook parses it. Returns undefined if the configuration does not run the hook for
   * this event.
   */
  const handled = (event: string, tool = "", input = {}) =>
    hooks[event]?.some(({ matcher = ".*" }) => new RegExp(`^(?:${matcher})$`).test(tool))
      ? parseHookEvent(
          JSON.stringify({ session_id: "s", hook_event_name: event, tool_name: tool, tool_input: input }),
        )
      : undefined;

  it("runs the hook for each of its events", () => {
    const commands = Object.values(hooks)
      .flat()
      .flatMap((entry) => entry.hooks ?? entry);

    expect(Object.keys(hooks)).toEqual(events);
    expect(commands.map(({ command }) => command)).toEqual(
      events.map(
        (event) => `holdfast mcp --hook --endpoint 127.0.0.1:7400${event === before ? " || exit 2" : ""}`,
      ),
    );
  });

  it("locks the edited file for every editing tool", () => {
    for (const [tool, input] of Object.entries(edits))
      expect(handled(before, tool, input), tool).toMatchObject({ kind: "edit", paths: ["a"] });
  });

  it("does not overlook an editing tool whose arguments are in an unknown format", () => {
    for (const tool of Object.keys(edits))
      expect(handled(before, tool, { target: "a" })).toEqual({ kind: "unknown-edit", tool });
  });

  it("runs the hook before every call to a locking tool", () => {
    for (const tool of ["take_lock", "wait_for_lock", "release_lock"])
      expect(handled(before, prefix + tool), tool).toMatchObject({ kind: "lock" });
  });

  it("releases the file locks when the turn or session ends", () => {
    for (const event of ends) expect(handled(event), event).toMatchObject({ kind: "end" });
  });
});

it("the documented JSON configuration starts the MCP server", async () => {
  const { mcpServers } = JSON.parse(servers) as {
    readonly mcpServers: {
      readonly holdfast: {
        readonly command: string;
        readonly args: readonly string[];
        readonly env: Readonly<Record<string, string>>;
      };
    };
  };
  const { command, args, env } = mcpServers.holdfast;

  expect(command).toBe("holdfast");
  expect(await run(args, { environment: env, inProcess: false })).toMatchObject({ code: 0, stdout: "" });
});

it("the documented `mcp add` commands pass HOLDFAST_ENDPOINTS to the server", () => {
  const commands = [...page.matchAll(/`(\w+ mcp add [^`]*)`/g)].map(([, command]) => command);

  expect(commands).toHaveLength(2);
  for (const command of commands)
    expect(command).toMatch(/ --env HOLDFAST_ENDPOINTS=http:\S+ -- holdfast mcp$/);
});

it("the documented tool table lists every MCP tool, and the agent instructions mention only those tools", () => {
  const [, table = ""] = /### Tools\n([^]*?)\n### /.exec(page) ?? [];
  const [, advice = ""] = /```md\n([^]*?)```/.exec(page) ?? [];

  expect([...table.matchAll(/^\| `(\w+)`/gm)].map(([, name]) => name)).toEqual(tools);
  expect([...advice.matchAll(/`(\w+_\w+)`/g)].filter(([, name]) => !tools.includes(name))).toEqual([]);
});

it("the documented MCP versions match the supported ones", () => {
  expect(page).toContain(
    `It supports protocol versions ${negotiatedVersions.at(-1)} to ${perRequestVersions[0]}.`,
  );
});

it("the documented options exist in `holdfast mcp --help`", async () => {
  const { stdout } = await run(["mcp", "--help"], { inProcess: false });
  const named = [...page.matchAll(/--(?:prefix|ttl|max-hold)\b/g)].map(([option]) => option);

  expect(named.length).toBeGreaterThan(2);
  for (const option of named) expect(stdout).toContain(option);
});
