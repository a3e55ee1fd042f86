/** Tests the parsing of hook events, in the format that each coding agent documents. */
import { describe, expect, it } from "vitest";
import { parseHookEvent } from "../../../src/cli/mcp/hook-event.ts";
import { agentNameMax } from "../../../src/cli/mcp/messages.ts";

const session = "8f3c";
const edit = (...paths: readonly string[]) => ({ kind: "edit", name: session, folder: "/shop", paths });

/** Builds an event in Claude Code's format. Codex and Gemini CLI differ only in their tool names. */
function toolEvent(name: string, input: object, event = "PreToolUse"): string {
  return JSON.stringify({
    session_id: session,
    transcript_path: "/t.jsonl",
    cwd: "/shop",
    hook_event_name: event,
    tool_name: name,
    tool_input: input,
  });
}

describe("an edit hook event", () => {
  const patch = `*** Begin Patch
*** Update File: src/a b.ts
*** Move to: src/c.ts
@@
-*** Delete File: no
+*** Add File: no
*** Add File: d.ts
+x
*** Delete File: e.ts
*** End Patch`;

  it.each([
    [
      "Claude Code",
      toolEvent("Edit", { file_path: "/shop/a", old_string: "x", new_string: "y" }),
      ["/shop/a"],
    ],
    [
      "Claude Code",
      toolEvent("NotebookEdit", { notebook_path: "/shop/a.ipynb", new_source: "" }),
      ["/shop/a.ipynb"],
    ],
    ["Codex", toolEvent("apply_patch", { command: patch }), ["src/a b.ts", "src/c.ts", "d.ts", "e.ts"]],
    [
      "Codex with CRLF line endings",
      toolEvent("apply_patch", { command: patch.replaceAll("\n", "\r\n") }),
      ["src/a b.ts", "src/c.ts", "d.ts", "e.ts"],
    ],
    ["Gemini CLI", toolEvent("write_file", { file_path: "a", content: "" }, "BeforeTool"), ["a"]],
    [
      "Cursor",
      JSON.stringify({
        conversation_id: session,
        generation_id: "g",
        hook_event_name: "preToolUse",
        workspace_roots: ["/shop"],
        cwd: "/shop",
        tool_name: "Write",
        tool_input: { file_path: "/shop/a", content: "" },
      }),
      ["/shop/a"],
    ],
    [
      "VS Code",
      JSON.stringify({
        sessionId: session,
        hookEventName: "PreToolUse",
        cwd: "/shop",
        tool_name: "multi_replace_string_in_file",
        tool_input: {
          explanation: "x",
          replacements: [{ filePath: "a", oldString: "x" }, { filePath: "b" }, { filePath: "a" }],
        },
      }),
      ["a", "b"],
    ],
    ["VS Code", toolEvent("editFiles", { files: ["a", "b"] }), ["a", "b"]],
  ])("from %s yields the edited paths: %s", (_, text, paths) => {
    expect(parseHookEvent(text)).toEqual(edit(...paths));
  });

  it("may have CRLF line endings", () => {
    const text = JSON.stringify(JSON.parse(toolEvent("Write", { file_path: "a" })), undefined, 2);

    expect(parseHookEvent(`${text.replaceAll("\n", "\r\n")}\r\n`)).toEqual(edit("a"));
  });
});

it.each(["mcp__holdfast__take_lock", "mcp_holdfast_wait_for_lock", "MCP:release_lock"])(
  "a call to %s is parsed as a lock event with the agent name",
  (name) => {
    expect(parseHookEvent(toolEvent(name, { path: "src", agent: "x" }))).toEqual({
      kind: "lock",
      name: session,
      agent: "x",
    });
  },
);

describe("hook events with subagents", () => {
  const event = (name: string, more: object) =>
    parseHookEvent(JSON.stringify({ session_id: session, hook_event_name: name, ...more }));
  const running = (type: string) => ({ background_tasks: [{ id: "t", type, status: "running" }] });

  it.each([
    ["Stop", running("subagent"), "other"],
    ["Stop", running("workflow"), "other"],
    ["StopFailure", { agent_id: "a" }, "other"],
    ["Stop", running("shell"), "end"],
    ["Stop", { background_tasks: [] }, "end"],
    ["SessionEnd", running("subagent"), "end"],
  ])("%s with %j is parsed as event kind %s", (name, more, kind) => {
    expect(event(name, more)?.kind).toBe(kind);
  });

  it("each subagent gets a distinct name within the tools' length limit, even with long IDs", () => {
    const names = ["1", "2"].map((last) => {
      const found = event("PreToolUse", {
        session_id: "s".repeat(100),
        agent_id: "a".repeat(100) + last,
        tool_name: "take_lock",
      });
      return found?.kind === "lock" ? found.name : "";
    });

    expect(new Set(names.map((name) => name.slice(0, agentNameMax)))).toEqual(new Set(names));
    expect(names[0]).not.toBe(names[1]);
  });
});

describe("non-edit hook input", () => {
  it.each([
    toolEvent("Read", { file_path: "a" }),
    toolEvent("read_file", { filePath: "a" }),
    toolEvent("TodoWrite", { todos: [{ content: "x" }] }),
    '{"hook_event_name":"Stop"}',
    toolEvent("Bash", { command: "rm a" }),
    toolEvent("Edit", { file_path: "a" }, "PostToolUse"),
    toolEvent("Edit", { file_path: "a" }, "SubagentStop"),
  ])("is parsed as an `other` event: %s", (text) => {
    expect(parseHookEvent(text)).toEqual({ kind: "other" });
  });

  it.each(["Stop", "SessionEnd", "stop", "sessionEnd", "AfterAgent"])(
    "is parsed as an `end` event: %s",
    (name) => {
      expect(parseHookEvent(JSON.stringify({ session_id: session, hook_event_name: name }))).toEqual({
        kind: "end",
        name: session,
      });
    },
  );

  it.each(["", "{", "null", "[]", "{}", '{"hook_event_name":"PreToolUse"}', '{"session_id":"a"}'])(
    "is rejected as malformed: %s",
    (text) => {
      expect(parseHookEvent(text)).toBeUndefined();
    },
  );
});
