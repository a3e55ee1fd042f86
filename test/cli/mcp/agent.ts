/**
 * A simulated coding agent built on the official MCP client. The agent starts `holdfast mcp`. Like a real
 * agent, it includes its server-assigned name in all later calls.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { LoggingMessageNotificationSchema } from "@modelcontextprotocol/sdk/types.js";
import { program } from "../../support/root.ts";

export interface AgentToolResult {
  readonly text: string;
  /** The result's `structuredContent`. */
  readonly fields: Readonly<Record<string, unknown>>;
  readonly isError: boolean;
}

export interface CallOptions {
  readonly signal?: AbortSignal;
}

export interface TestAgent {
  readonly client: Client;
  readonly pid: number;
  /** Log notifications received from the server. */
  readonly notifications: readonly string[];
  call(
    tool: string,
    given?: Readonly<Record<string, unknown>>,
    options?: CallOptions,
  ): Promise<AgentToolResult>;
  take(path: string): Promise<AgentToolResult>;
  /** Closes the server's stdin, as real agents do. */
  close(): Promise<void>;
}

export interface AgentOptions {
  readonly name: string;
  readonly folder: string;
  readonly endpoints: readonly string[];
  readonly words?: readonly string[];
}

export async function startAgent(options: AgentOptions): Promise<TestAgent> {
  const { name, folder, endpoints, words = [] } = options;
  const transport = new StdioClientTransport({
    command: process.execPath,
    args: [program, "mcp", ...words],
    env: { PATH: process.env["PATH"] ?? "", HOLDFAST_ENDPOINTS: endpoints.join() },
    cwd: folder,
    stderr: "ignore",
  });
  const client = new Client({ name, version: "1.0.0" });
  const notifications: string[] = [];
  client.setNotificationHandler(LoggingMessageNotificationSchema, ({ params }) => {
    notifications.push(String(params.data));
  });
  await client.connect(transport as Parameters<Client["connect"]>[0]);
  /**
   * The name that the server assigned to this agent. Calls are serialized until the name is known, since any
   * call may return it.
   */
  let given: unknown;
  let pendingCall: Promise<unknown> = Promise.resolve();
  const send: TestAgent["call"] = async (tool, args = {}, more = {}) => {
    const named = given === undefined ? args : { ...args, agent: args["agent"] ?? given };
    const result = await client.callTool({ name: tool, arguments: named }, undefined, more);
    const [{ text }] = result.content as readonly [{ readonly text: string }];
    const fields = (result.structuredContent ?? {}) as AgentToolResult["fields"];
    given ??= fields["agent"];
    return { text, fields, isError: result.isError === true };
  };
  const call: TestAgent["call"] = (...request) => {
    if (given !== undefined) return send(...request);
    const response = pendingCall.then(() => send(...request));
    pendingCall = response.catch(() => undefined);
    return response;
  };
  return {
    client,
    pid: transport.pid ?? 0,
    notifications,
    call,
    take: (path) => call("take_lock", { path, why: `${name} changes ${path}` }),
    close: () => client.close(),
  };
}

/** Creates a directory that looks like a git clone of `url`. */
export function makeClone(folder: string, url: string): string {
  mkdirSync(join(folder, ".git"), { recursive: true });
  mkdirSync(join(folder, "src/api"), { recursive: true });
  writeFileSync(join(folder, ".git/config"), `[core]\n\tbare = false\n[remote "origin"]\n\turl = ${url}\n`);
  writeFileSync(join(folder, "src/api/routes.ts"), "");
  return folder;
}
