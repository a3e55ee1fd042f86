/**
 * `holdfast mcp --hook`: run by a coding agent's client before each tool call. Before an edit, the hook locks
 * the file. If another client holds the lock, the hook blocks the edit. `--hook pre-commit` is a git hook
 * that blocks commits of files locked by others. Both hooks fail closed: any failure, including an outage,
 * blocks the edit or commit.
 */
import { existsSync } from "node:fs";
import { resolve, sep } from "node:path";
import type { HolderView, SessionView } from "../../api/types.ts";
import { formatDuration } from "../../base/duration.ts";
import { closeNamed } from "../../clients/typescript/protocol/index.ts";
import type { ApiRequest } from "../../clients/typescript/routing/index.ts";
import { type ApiResponse, defaultLabel, viewOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { explain } from "../explain.ts";
import { connect } from "../http-client.ts";
import { canShareFiles, editorOf } from "../mcp/agent-names.ts";
import { EditLocks, type EditRejection } from "../mcp/edit-locks.ts";
import { HolderLookup } from "../mcp/holders.ts";
import { type HookEvent, parseHookEvent } from "../mcp/hook-event.ts";
import { narrowIgnored } from "../mcp/ignored-files.ts";
import { type AgentResource, createResourceResolver, type ResourceResolver } from "../mcp/lock-names.ts";
import { namedMax, otherLines, situationLines } from "../mcp/messages.ts";
import { NameError } from "../mcp/path-input.ts";
import { plain, quoted } from "../mcp/quoting.ts";
import { checkoutOf, cloneName } from "../mcp/repository.ts";
import { type McpCommandOptions, resolverOf } from "../mcp-options.ts";

type HookInvocation = Online<McpCommandOptions>;

/** On this exit code, every supported agent client blocks the tool call and passes stderr to the agent. */
const blockExitCode = 2;
/** How long a request is retried. It outlasts an election, which should not block an edit. */
const editMsMax = 5_000;
/**
 * The hook's limit, from the start of its process and whatever `--timeout` is. An agent client kills a hook after
 * 30 s or more, and then runs the tool unchecked.
 */
const hookMsMax = 20_000;
/** Claude Code kills a session-end hook after 1.5 s. */
const endMsMax = 1_000;
const defaultTtlMs = 600_000;

export async function hook(invocation: HookInvocation): Promise<number> {
  if (invocation.options.maxHold !== undefined)
    throw usageError(
      "--max-hold cannot be combined with --hook: hook locks are released when the agent finishes",
    );
  if (invocation.options.hook === "pre-commit") return commit(invocation);
  const event = await readEventOnce();
  if (event === undefined)
    throw usageError("expected an agent hook event on stdin: see docs/guides/coding-agents.md for the setup");
  switch (event.kind) {
    case "edit":
      return withinLimit(edit(invocation, event)).catch((error: unknown) => blockUnchecked(reasonOf(error)));
    case "unknown-edit":
      return blockUnchecked(`the arguments of ${plain(event.tool)} name no file`);
    case "lock":
      return event.agent === event.name ? exitCodes.ok : block(formatNameHint(event.name));
    case "end":
      return end(invocation, event.name);
    default:
      return exitCodes.ok;
  }
}

/**
 * Returns the exit code of an agent hook that has failed with `exitCode`, for example on a usage error. Any code
 * but 2 would let an edit through. Other events keep their code, because 2 would keep the agent from stopping.
 */
export async function failedHookExitCode(exitCode: number): Promise<number> {
  if (process.stdin.isTTY) return exitCode;
  const event = await readEventOnce();
  return event?.kind === "end" || event?.kind === "other" ? exitCode : blockExitCode;
}

let reading: Promise<HookEvent | undefined> | undefined;

function readEventOnce(): Promise<HookEvent | undefined> {
  reading ??= withinLimit(readEvent()).catch(() => undefined);
  return reading;
}

function hookLeftMs(): number {
  return Math.max(1, Math.ceil(hookMsMax - process.uptime() * 1000));
}

/** Rejects at the hook's limit. The process then exits, which ends `work`. */
function withinLimit<T>(work: Promise<T>): Promise<T> {
  const detail = `the check did not finish within ${formatDuration(hookMsMax)}`;
  return new Promise((settle, reject) => {
    const error = new CliError({ exitCode: exitCodes.unavailable, code: "timeout", detail });
    const timer = setTimeout(reject, hookLeftMs(), error);
    work.then(settle, reject).finally(() => clearTimeout(timer));
  });
}

/**
 * Reads one hook event. Returns undefined if stdin ends without one. Does not wait for EOF, because some
 * clients leave stdin open.
 */
async function readEvent(): Promise<HookEvent | undefined> {
  if (process.stdin.isTTY) return undefined;
  let text = "";
  const decoder = new TextDecoder();
  for await (const part of process.stdin) {
    text += decoder.decode(part as Buffer, { stream: true });
    // Try to parse only when the input ends with a closing brace. An event that contains a large file arrives
    // in many chunks.
    const event = /\}\s*$/.test(text.slice(-10)) ? parseHookEvent(text) : undefined;
    if (event !== undefined) return event;
  }
  return undefined;
}

function block(text: string): number {
  process.stderr.write(`${text}\n`);
  return blockExitCode;
}

function blockUnchecked(reason: string): number {
  return block(
    `This edit was blocked because its files could not be locked: ${reason}\nDo not modify them by other means. Retry once, and then report this to the user.`,
  );
}

/**
 * Returns a hint that tells the agent which name to pass to the MCP tools. That name must match the one that
 * the hook derives from the agent's session, or the agent's own locks would block its edits.
 */
function formatNameHint(name: string): string {
  return `Call this tool again with \`agent\`: ${JSON.stringify(name)}, and use that name in every call. Under any other name, your own locks would block your edits.`;
}

// ---- edits ------------------------------------------------------------------------------------------------

async function edit(
  invocation: HookInvocation,
  { name: agent, folder, paths }: Extract<HookEvent, { kind: "edit" }>,
): Promise<number> {
  const { options } = invocation;
  const workDir = existsSync(folder) ? folder : process.cwd();
  const resolver = resolverOf(options, workDir);
  const absolutePaths = paths.map((path) => resolve(workDir, path));
  const lockable = absolutePaths.flatMap((path) => {
    const file = fileAt(resolver, path);
    return file === undefined ? [] : [[path, file] as const];
  });
  const files = narrowIgnored(new Map(lockable), hookLeftMs);
  const [first = workDir] = absolutePaths;
  if (files.length === 0) return exitCodes.ok;
  const requester = createRequester(invocation, editMsMax);
  const name = editorOf(agent);
  const { label = `${name} of ${defaultLabel()} in ${resolver.root}`, ttl: ttlMs = defaultTtlMs } = options;
  const others = await othersFor(requester, resolver, [agent]);
  const metadata = { why: "edits it", agent, clone: cloneName(checkoutOf(first) ?? resolver.root) };
  const locks = new EditLocks({ ...requester, name, label: plain(label), ttlMs, metadata, others });
  const rejection = await locks.take(files);
  return rejection === undefined ? exitCodes.ok : block(formatRejection(rejection));
}

/**
 * Returns the lock for a file. Returns undefined if the file is outside both the agent's working directory
 * and any repository. No agent can lock such a file.
 */
function fileAt(resolver: ResourceResolver, path: string): AgentResource | undefined {
  try {
    return resolver.exactly(path);
  } catch (error) {
    if (!(error instanceof NameError)) throw error;
    const root = checkoutOf(path);
    if (root !== undefined) return createResourceResolver({ folder: root }).exactly(path);
    if (path.startsWith(resolver.root + sep)) throw error;
    return undefined;
  }
}

function formatRejection(rejection: EditRejection): string {
  if (rejection.kind === "ended") {
    const why = rejection.note === "" ? "" : `: ${quoted(rejection.note)}`;
    return `An operator revoked your locks${why}. Others may have modified these files since. Review the changes, then retry the edit.`;
  }
  return [
    ...conflictLines(rejection),
    "Do not modify the file by other means. You can:",
    "- work on something else and retry this edit later;",
    "- wait for the file with the wait_for_lock tool, if it is available;",
    "- tell the user who holds the lock.",
  ].join("\n");
}

function conflictLines(rejection: Exclude<EditRejection, { kind: "ended" }>): readonly string[] {
  if (rejection.kind === "taken")
    return [
      `The lock on ${plain(rejection.resource.shown)} is NOT yours, so this edit was blocked.`,
      ...situationLines(rejection.situation),
    ];
  const { files, availableInMs } = rejection;
  const named = files.slice(0, namedMax).map(({ shown }) => plain(shown));
  const more = files.length > namedMax ? ` and ${files.length - namedMax} more` : "";
  return [
    `${named.join(", ")}${more} could not be locked, so this edit was blocked.`,
    availableInMs === undefined
      ? "Another client holds or is waiting for one of the files or a parent directory."
      : `The previous holder of a parent directory may still be running. The directory becomes available in ${formatDuration(Math.ceil(availableInMs / 1000) * 1000)}.`,
  ];
}

async function end(invocation: HookInvocation, session: string): Promise<number> {
  try {
    const { response } = await closeNamed(createRequester(invocation, endMsMax).send, editorOf(session));
    if (response.status !== 404) mustSucceed(response);
  } catch (error) {
    invocation.output.note(
      "unreleased",
      `holdfast: could not release the agent's locks; they will expire: ${reasonOf(error)}`,
    );
  }
  return exitCodes.ok;
}

// ---- commits ----------------------------------------------------------------------------------------------

async function commit(invocation: HookInvocation): Promise<number> {
  try {
    const { stagedFiles } = await import("../mcp/staged-files.ts");
    const staged = stagedFiles();
    if (staged === undefined) throw new NameError("git did not report the staged files");
    const { root, paths } = staged;
    if (paths.length === 0) return exitCodes.ok;
    const resolver = resolverOf(invocation.options, root);
    const others = await othersFor(
      createRequester(invocation, editMsMax),
      resolver,
      enclosingAgents(),
      cloneName(root),
    );
    const found = await others.ofFiles(paths);
    if (found.length === 0) return exitCodes.ok;
    const lines = otherLines(found, namedMax);
    const text = [
      "this commit includes files locked by others:",
      ...lines,
      "Commit the other files, or wait until the locks are released.",
    ];
    invocation.output.failure({ exitCode: exitCodes.notAcquired, code: "locked", detail: text.join("\n") });
    return exitCodes.notAcquired;
  } catch (error) {
    const detail = `could not check the locks on the staged files: ${reasonOf(error)}\n\`git commit --no-verify\` skips the check.`;
    throw new CliError({ exitCode: exitCodes.failed, code: "check-failed", detail });
  }
}

/** Returns the session IDs of any agents that this process is running under, as found in the environment. */
function enclosingAgents(): readonly string[] {
  const names = ["CLAUDE_CODE_SESSION_ID", "CODEX_SESSION_ID", "CODEX_THREAD_ID"];
  return names.flatMap((name) => process.env[name] || []);
}

// ---- cluster requests -------------------------------------------------------------------------------------

interface Requester {
  readonly send: (request: ApiRequest) => Promise<ApiResponse>;
  readonly timeoutMs: number;
}

/**
 * Returns a request function whose per-request timeout is `--timeout` if given, and `limitMs` otherwise. A
 * large patch needs several requests, so the total time may exceed the timeout.
 */
function createRequester({ options }: HookInvocation, limitMs: number): Requester {
  // Agents edit often, so fail fast if no cluster is running.
  const client = connect(options, undefined, { refusedRounds: 1 });
  const timeoutMs = options.hasExplicitTimeout === true ? options.timeout : limitMs;
  const send = (request: ApiRequest): Promise<ApiResponse> =>
    client.request({ ...request, perTryMs: timeoutMs / 2, timeoutMs });
  return { send, timeoutMs };
}

/**
 * Returns a lookup for the locks that do not belong to the caller. The caller owns the locks of `agents` and
 * of an enclosing `holdfast run`. If `agents` is empty, the caller is a human, and also owns the locks on
 * files that agents edited in this clone.
 */
async function othersFor(
  { send }: Requester,
  resolver: ResourceResolver,
  agents: readonly string[],
  clone?: string,
): Promise<HolderLookup> {
  const session = process.env["HOLDFAST_SESSION"];
  const enclosingRef =
    session === undefined
      ? undefined
      : viewOf<SessionView>(
          await send({ method: "GET", path: `/v1/sessions/${encodeURIComponent(session)}` }),
        )?.sessionRef;
  const isOwn = ({ sessionRef, metadata, owner }: HolderView): boolean =>
    sessionRef === enclosingRef ||
    agents.some((agent) => owner === editorOf(agent) || canShareFiles(agent, metadata["agent"] ?? "")) ||
    (agents.length === 0 && clone !== undefined && metadata["clone"] === clone);
  return new HolderLookup({
    read: async <View extends object>(path: string) =>
      mustSucceed<View>(await send({ method: "GET", path })).body,
    resolver,
    holdings: { agent: "", awaited: [], isOwnSession: () => false, isOwn },
  });
}

function reasonOf(error: unknown): string {
  return error instanceof NameError ? plain(error.message) : explain(error);
}
