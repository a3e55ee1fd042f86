/**
 * The Model Context Protocol methods. Up to version 2025-11-25, a client first negotiates a version with
 * `initialize`. From 2026-07-28 on, every request specifies its version. Both styles are supported
 * concurrently.
 */
import { isObject } from "../../base/json.ts";
import type { LostHolding } from "./holdings.ts";
import { agentNameMax, formatLostLocks } from "./messages.ts";
import { errorCodes, type Params, Rpc, RpcError } from "./rpc.ts";
import { type Agent, callTool, isTool, toolList } from "./tools.ts";

/** Versions negotiated with `initialize`, newest first. */
export const negotiatedVersions = [
  "2025-11-25",
  "2025-06-18",
  "2025-03-26",
  "2024-11-05",
  "2024-10-07",
] as const;
/** Versions specified per request. */
export const perRequestVersions = ["2026-07-28"] as const;
/** The first protocol version that supports structured content in results. */
const structuredSince = "2025-06-18";

const unsupportedVersion = -32022;
/** Prefix for the `_meta` keys defined by the MCP specification. */
const metaPrefix = "io.modelcontextprotocol/";
/** Clients may cache the tool list, because it changes only between Holdfast releases. */
const cached = { ttlMs: 3_600_000, cacheScope: "public" } as const;

/** In order of increasing severity. */
const levels = ["debug", "info", "notice", "warning", "error", "critical", "alert", "emergency"] as const;

const instructions = `Other agents and people are working on the same repository and services concurrently.
Before you modify a file or directory, or start a task that must not run concurrently (deploy, migrate, release), lock it with take_lock. Release it with release_lock as soon as you are done.
Do not touch anything that you could not lock: wait for it, or work on something else.`;

export interface McpOptions {
  readonly version: string;
  readonly write: (line: string) => void;
  /**
   * Looks up the agent called `name` within the MCP client called `client`. `name` is empty if the call did
   * not pass an agent name.
   */
  readonly agentOf: (name: string, client: string) => Agent;
}

/** The calling MCP client. */
interface Client {
  readonly name: string;
  readonly version: string;
}

type Handler = (params: Params, client: Client, signal: AbortSignal) => Params | Promise<Params>;

export class McpServer {
  readonly rpc: Rpc;
  readonly #options: McpOptions;
  /** The client that sent `initialize`. */
  #client: Client | undefined;
  /** The minimum log level that the client requested. */
  #level: number = levels.indexOf("info");

  constructor(options: McpOptions) {
    this.#options = options;
    const methods: Readonly<Record<string, Handler>> = {
      initialize: (params) => this.#initialize(params),
      "server/discover": () => this.#discover(),
      ping: () => ({}),
      "logging/setLevel": ({ level }) => this.#setLevel(level),
      "tools/list": () => ({ tools: toolList() }),
      "tools/call": (params, client, signal) => this.#call(params, client, signal),
    };
    const served = Object.entries(methods).map(
      ([name, handler]) =>
        [name, (params: Params, signal: AbortSignal) => this.#serve(name, handler, params, signal)] as const,
    );
    this.rpc = new Rpc({ methods: new Map(served), write: options.write });
  }

  /**
   * Notifies the client of lost locks immediately. The next tool result also reports them. Newer protocol
   * versions do not support this notification.
   */
  notifyLoss(losses: readonly LostHolding[]): void {
    if (this.#client === undefined || levels.indexOf("error") < this.#level) return;
    const data = formatLostLocks(losses);
    this.rpc.notify("notifications/message", { level: "error", logger: "holdfast", data });
  }

  get #info(): Params {
    return { name: "holdfast", title: "Holdfast locks", version: this.#options.version };
  }

  async #serve(method: string, handler: Handler, params: Params, signal: AbortSignal): Promise<Params> {
    const meta = isObject(params["_meta"]) ? params["_meta"] : {};
    const requested = meta[`${metaPrefix}protocolVersion`];
    if (requested === undefined && method !== "server/discover")
      return handler(params, this.#client ?? { name: "agent", version: negotiatedVersions[0] }, signal);
    const version = perRequestVersions.find((one) => one === requested);
    if (typeof requested === "string" && version === undefined) {
      const data = { supported: perRequestVersions, requested };
      throw new RpcError(unsupportedVersion, "Unsupported protocol version.", data);
    }
    if (version === undefined || !isObject(meta[`${metaPrefix}clientCapabilities`])) {
      const text = `_meta must include ${metaPrefix}protocolVersion and ${metaPrefix}clientCapabilities.`;
      throw new RpcError(errorCodes.invalidParams, text);
    }
    const client = { name: nameIn(meta[`${metaPrefix}clientInfo`]), version };
    const result = await handler(params, client, signal);
    const more = method === "tools/list" || method === "server/discover" ? cached : {};
    return { resultType: "complete", ...result, ...more, _meta: { [`${metaPrefix}serverInfo`]: this.#info } };
  }

  #initialize({ protocolVersion, clientInfo }: Params): Params {
    const version = negotiatedVersions.find((one) => one === protocolVersion) ?? negotiatedVersions[0];
    this.#client = { name: nameIn(clientInfo), version };
    const capabilities = { tools: {}, logging: {} };
    return { protocolVersion: version, capabilities, serverInfo: this.#info, instructions };
  }

  #discover(): Params {
    return { supportedVersions: perRequestVersions, capabilities: { tools: {} }, instructions };
  }

  #setLevel(level: unknown): Params {
    const at = levels.findIndex((one) => one === level);
    if (at < 0)
      throw new RpcError(errorCodes.invalidParams, `The level must be one of ${levels.join(", ")}.`);
    this.#level = at;
    return {};
  }

  async #call(params: Params, client: Client, signal: AbortSignal): Promise<Params> {
    const { name } = params;
    const args = withoutEmpty(params["arguments"]);
    if (typeof name !== "string" || !isTool(name))
      throw new RpcError(errorCodes.invalidParams, `Unknown tool: ${String(name)}.`);
    const named = typeof args["agent"] === "string" ? args["agent"].trim().slice(0, agentNameMax) : "";
    const agent = this.#options.agentOf(named, client.name);
    const { text, fields, isError } = await callTool(agent, name, { given: args, signal });
    // The message goes in both the text content and the structured content. Some clients show the agent only
    // one or the other.
    const structuredContent = { message: text, ...fields };
    return {
      content: [{ type: "text", text }],
      ...(client.version >= structuredSince ? { structuredContent } : {}),
      ...(isError ? { isError } : {}),
    };
  }
}

/** Drops null and empty arguments. Some clients make models fill in every argument, even unneeded ones. */
function withoutEmpty(args: unknown): Params {
  if (!isObject(args)) return {};
  return Object.fromEntries(Object.entries(args).filter(([, value]) => value !== null && value !== ""));
}

/** Returns the client's self-reported name. */
function nameIn(info: unknown): string {
  return isObject(info) && typeof info["name"] === "string" ? info["name"] : "agent";
}
