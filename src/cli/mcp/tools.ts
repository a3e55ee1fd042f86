/**
 * The MCP tools and their results. An agent knows nothing about Holdfast. Each description therefore explains
 * when to use the tool, and every result explains what to do next.
 */
import { formatDuration } from "../../base/duration.ts";
import { sleep } from "../../clients/typescript/transport/index.ts";
import { LockLostError, NotAcquiredError } from "../../clients/typescript/values/index.ts";
import type { HolderLookup, OtherHolder } from "./holders.ts";
import { type Holding, type Holdings, keptMs } from "./holdings.ts";
import type { AgentResource, ResourceResolver } from "./lock-names.ts";
import { formatLostLocks, namedMax, otherLines, situationLines } from "./messages.ts";
import { NameError } from "./path-input.ts";
import { plain, quoted } from "./quoting.ts";
import type { Params } from "./rpc.ts";

/** A tool result: a message for the agent, and the same information as structured fields. */
export interface ToolResult {
  readonly text: string;
  readonly fields: Params;
  /** Set if the call itself failed. A denied lock is not an error. */
  readonly isError?: true;
}

interface Tool {
  readonly title: string;
  readonly description: string;
  /** Arguments other than those that identify a resource. */
  readonly more?: Readonly<Record<string, object>>;
  readonly required?: readonly string[];
  /** True for a tool that takes no resource argument. */
  readonly isGeneral?: true;
  readonly changes: boolean;
  readonly run: (agent: Agent, call: Call) => Promise<ToolResult>;
}

/** The state and services that one agent's tool calls use. */
export interface Agent {
  readonly holdings: Holdings;
  readonly others: HolderLookup;
  readonly resolver: ResourceResolver;
  /** Formats a library or cluster error, with a suggested fix. */
  readonly explain: (error: unknown) => string;
  /**
   * On the first call, returns the address of the cluster that manages the locks. Later calls return
   * undefined.
   */
  readonly cluster: () => Promise<ClusterAddress | undefined>;
  /** Present if the call did not identify its agent. */
  readonly newcomer?: UnnamedCaller;
}

export interface ClusterAddress {
  readonly name: string;
  readonly address: string;
}

/** A caller that did not pass an `agent` name. */
interface UnnamedCaller {
  /** The name that the caller must pass in later calls. */
  readonly name: string;
  /** Returns true if another agent of the same client holds or is waiting for a lock. */
  readonly hasCompany: () => boolean;
  /** Releases all of the caller's locks and invalidates its name. */
  readonly leave: () => Promise<void>;
}

interface Call {
  readonly given: Params;
  readonly signal: AbortSignal;
}

/** MCP clients time out a call after about a minute. */
const waitSecondsMax = 50;
const callMsMax = 56_000;

const resourceArguments = {
  path: { type: "string", description: "A file or directory in the repository, such as src/api/routes.ts." },
  name: {
    type: "string",
    description:
      "Any other resource or task, such as deploy or db/migrations. Pass either path or name, not both.",
  },
};

const agentArgument = {
  agent: {
    type: "string",
    description:
      "Your agent name. Your first lock call returns one; pass it in every later call. Alternatively, choose your own and pass it in every call.",
  },
};

const why = {
  why: {
    type: "string",
    description: "What you are about to do, in a few words. Shown to others who are waiting for the lock.",
  },
};

const tools: Readonly<Record<string, Tool>> = {
  take_lock: {
    title: "Acquire a lock",
    description:
      "Lock a file or directory before you modify it, or a task such as deploy before you start it, so that no other agent works on it at the same time. A directory lock covers everything in it. Does not wait. If you do not get the lock, do not touch the resource: call wait_for_lock, or work on something else.",
    more: why,
    required: ["why"],
    changes: true,
    run: (agent, call) => take(agent, call, { waits: false, seconds: waitSecondsMax }),
  },
  wait_for_lock: {
    title: "Wait for a lock",
    description:
      "Queue for a lock that take_lock could not acquire, and acquire it when it becomes free. Each call waits up to 50 seconds. If it returns without the lock, your queue position is kept for one minute: call it again to keep waiting.",
    more: {
      ...why,
      seconds: {
        type: "integer",
        minimum: 1,
        maximum: waitSecondsMax,
        description: "How long to wait. Default: 50.",
      },
    },
    required: ["why"],
    changes: true,
    run: async (agent, call) => take(agent, call, { waits: true, seconds: secondsIn(call.given) }),
  },
  release_lock: {
    title: "Release a lock",
    description:
      "Release a lock as soon as your change is complete, so that others can proceed. Also cancels a wait for that lock. Your locks are released automatically when your client exits.",
    more: { all: { type: "boolean", description: "Release all your locks and cancel all your waits." } },
    changes: true,
    run: release,
  },
  who_has_lock: {
    title: "Show who holds a lock",
    description:
      "Show who holds the lock on a file, directory or task, for how long and why, without acquiring it. A free lock can be taken at any moment, so call take_lock before you use the resource.",
    changes: false,
    run: showHolder,
  },
  list_locks: {
    title: "List locks",
    description:
      "List the locks that you hold and those that other agents hold in this repository. Use this to choose work that no other agent is doing.",
    isGeneral: true,
    changes: false,
    run: list,
  },
};

/** Returns the tools in the format of a `tools/list` result. */
export function toolList(): readonly Params[] {
  return Object.entries(tools).map(([name, tool]) => ({
    name,
    title: tool.title,
    description: tool.description,
    inputSchema: {
      type: "object",
      properties: { ...(tool.isGeneral ? {} : resourceArguments), ...tool.more, ...agentArgument },
      ...(tool.required === undefined ? {} : { required: tool.required }),
    },
    annotations: {
      readOnlyHint: !tool.changes,
      destructiveHint: false,
      idempotentHint: true,
      openWorldHint: false,
    },
  }));
}

export function isTool(name: string): boolean {
  return Object.hasOwn(tools, name);
}

/** Runs the tool `name`, which must exist. Rejects only with the reason of an aborted signal. */
export async function callTool(agent: Agent, name: string, call: Call): Promise<ToolResult> {
  try {
    const result = withName(agent, await run(agent, name, call));
    call.signal.throwIfAborted();
    const cluster = result.isError ? undefined : await agent.cluster();
    if (cluster === undefined) return result;
    const text = `These locks are managed by cluster ${quoted(cluster.name)} at ${cluster.address}.`;
    return { ...result, text: `${result.text}\n${text}`, fields: { ...result.fields, cluster } };
  } catch (error) {
    // The error response omits the name that was just assigned to the caller. Without that name the caller
    // could never release its locks, so release them now.
    await agent.newcomer?.leave();
    throw error;
  }
}

export function holdsOrAwaits({ holdings }: Pick<Agent, "holdings">): boolean {
  return holdings.held.length + holdings.awaited.length > 0;
}

/**
 * Appends a hint to the result if the caller passed no agent name. The hint either gives the caller's newly
 * assigned name or explains why the caller appears to hold no locks.
 */
function withName(agent: Agent, result: ToolResult): ToolResult {
  const { newcomer } = agent;
  if (newcomer === undefined) return result;
  if (holdsOrAwaits(agent)) {
    const { name } = newcomer;
    const text = `Pass \`agent\`: "${name}" in every later call. Without it, this lock is not recognized as yours.`;
    return { ...result, text: `${result.text}\n${text}`, fields: { ...result.fields, agent: name } };
  }
  void newcomer.leave();
  if (!newcomer.hasCompany()) return result;
  const text =
    "You did not pass `agent`, so no lock is recognized as yours. If you acquired a lock earlier, repeat this call with the `agent` name that you were given.";
  return { ...result, text: `${result.text}\n${text}` };
}

async function run(agent: Agent, name: string, call: Call): Promise<ToolResult> {
  agent.holdings.detectLosses();
  const result = await (tools[name] as Tool).run(agent, call).catch((error: unknown): ToolResult => {
    call.signal.throwIfAborted();
    const text = error instanceof NameError ? error.message : agent.explain(error);
    return { text, fields: { state: "failed" }, isError: true };
  });
  const losses = agent.holdings.takeLosses();
  if (losses.length === 0) return result;
  const lost = losses.map(({ resource }) => resource.shown);
  return {
    ...result,
    text: `${formatLostLocks(losses)}\n\n${result.text}`,
    fields: { ...result.fields, lost },
  };
}

// ---- arguments --------------------------------------------------------------------------------------------

function resourceIn({ resolver }: Agent, { path, name }: Params): AgentResource {
  if (typeof path === "string" && name === undefined) return resolver.atPath(path);
  if (typeof name === "string" && path === undefined) return resolver.named(name);
  throw new NameError(
    "Pass exactly one of `path` (for a file or directory) or `name` (for anything else), as a string.",
  );
}

function whyIn({ why: given }: Params): string {
  if (typeof given !== "string" || given.trim() === "")
    throw new NameError(
      "`why` is required: describe in a few words what you are about to do. It is shown to others who are waiting.",
    );
  return [...given.trim()].slice(0, whyMax).join("");
}

/** The maximum length of `why`. Kept short because other agents have to read it. */
const whyMax = 200;
/** The maximum number of resources listed in a result. */
const listedMax = 50;

function secondsIn({ seconds: given = waitSecondsMax }: Params): number {
  // Some models pass numbers as strings.
  const seconds = typeof given === "string" && /^\d+$/.test(given) ? Number(given) : given;
  if (typeof seconds === "number" && seconds > 0) return Math.min(seconds, waitSecondsMax);
  throw new NameError(`\`seconds\` must be a number from 1 to ${waitSecondsMax}.`);
}

// ---- tool implementations ---------------------------------------------------------------------------------

async function take(
  agent: Agent,
  { given, signal }: Call,
  { waits, seconds }: { readonly waits: boolean; readonly seconds: number },
): Promise<ToolResult> {
  const untilMs = performance.now() + callMsMax;
  const resource = resourceIn(agent, given);
  const request = { resource, why: whyIn(given), waits, limitMs: seconds * 1000, signal };
  // If the agent's own edit locks block the resource, waiting would deadlock.
  const edited = waits ? await editedBefore(agent, resource) : undefined;
  if (edited !== undefined) return edited;
  const outcome = await agent.holdings.take(request).catch((error: unknown) => {
    signal.throwIfAborted();
    if (error instanceof NotAcquiredError) return { kind: "refused" } as const;
    return { kind: "failed", reason: agent.explain(error) } as const;
  });
  const { shown, warning } = resource;
  switch (outcome.kind) {
    case "failed": {
      const text = `The lock on ${shown} is NOT yours. Do not touch what it protects.\n${outcome.reason}`;
      return { text, fields: { state: "failed", what: shown }, isError: true };
    }
    case "taken": {
      const text = `You now hold the lock on ${shown}. Release it with release_lock when you are done.`;
      return {
        text: warning === undefined ? text : `${text}\n${warning}`,
        fields: { state: "yours", what: shown },
      };
    }
    case "had":
      return { text: formatAlreadyHeld(resource, outcome.holding), fields: { state: "yours", what: shown } };
    case "own": {
      const other = outcome.resource.shown;
      const text = outcome.isHeld
        ? `You hold ${other}, which is inside ${shown}. Release that lock first, then lock ${shown}.`
        : `You are waiting for ${other}, which overlaps with ${shown}. Keep waiting, or cancel the wait with release_lock.`;
      return {
        text: `The lock on ${shown} is NOT yours. ${text}`,
        fields: { state: "refused", what: shown },
      };
    }
    default:
      return deniedResult(agent, resource, untilMs);
  }
}

function formatAlreadyHeld(
  { shown, lock }: AgentResource,
  { resource, why: task, sinceMs }: Holding,
): string {
  const since = `for ${formatDuration(Math.floor((performance.now() - sinceMs) / 1000) * 1000)}: ${JSON.stringify(task)}`;
  return lock === resource.lock
    ? `You already hold the lock on ${shown}, and have held it ${since}. If you did not acquire it yourself, another agent that shares your client is using it: agents that share a client must pass different \`agent\` names.`
    : `${shown} is already covered by your lock on ${resource.shown}, held ${since}.`;
}

/** Maximum time spent looking up the agent's edit locks before it starts waiting. */
const lookupMsMax = 2_000;

async function editedBefore({ others }: Agent, resource: AgentResource): Promise<ToolResult | undefined> {
  const lookup = others.around(resource).catch(() => undefined);
  const situation = await Promise.race([lookup, sleep(lookupMsMax).then(() => undefined)]);
  return situation && ownEditResult(resource, situation.others);
}

/**
 * Returns the result for a resource blocked by the agent's own edit locks. Waiting would deadlock, because
 * the agent keeps those locks until it finishes.
 */
function ownEditResult({ shown }: AgentResource, others: readonly OtherHolder[]): ToolResult | undefined {
  const files = others.flatMap(({ what, isByEdit }) => (isByEdit ? what : []));
  if (files.length === 0) return undefined;
  if (files.includes(plain(shown))) {
    const text = `You already hold the lock on ${shown}, because you edited it. You keep it until you finish.`;
    return { text, fields: { state: "yours", what: shown } };
  }
  const text = `The lock on all of ${shown} is NOT yours, because you already locked files in it by editing them: ${files.slice(0, namedMax).join(", ")}. You do not need a directory lock: each edit locks its file automatically.`;
  return { text, fields: { state: "refused", what: shown } };
}

async function deniedResult(agent: Agent, resource: AgentResource, untilMs: number): Promise<ToolResult> {
  const { shown } = resource;
  const isAwaited = agent.holdings.awaited.some(({ lock }) => lock === resource.lock);
  const timeout = sleep(untilMs - performance.now()).then(() => undefined);
  const { lines, others } = await reasonsFor(agent, resource, { isAwaited, late: timeout });
  const edited = ownEditResult(resource, others);
  if (edited !== undefined) return edited;
  const wait = isAwaited
    ? `- call wait_for_lock again within ${keptMs / 1000} seconds to keep your queue position;`
    : "- wait for it with wait_for_lock;";
  const text = [
    `The lock on ${shown} is NOT yours${isAwaited ? " yet" : ""}. Do not touch what it protects.`,
    ...lines,
    "You can:",
    wait,
    "- work on something else;",
    "- ask the holder, or its user, to release it.",
  ].join("\n");
  return {
    text,
    fields: { state: isAwaited ? "waiting" : "refused", what: shown, others: others.slice(0, namedMax) },
  };
}

/**
 * Looks up why a lock was denied, on a best-effort basis. The lock is reported as denied even if the lookup
 * fails or times out.
 */
async function reasonsFor(
  { holdings, others, explain }: Agent,
  resource: AgentResource,
  { isAwaited, late: timeout }: { readonly isAwaited: boolean; readonly late: Promise<undefined> },
) {
  const own = holdings.held.map((holding) => holding.resource).slice(0, listedMax);
  const lookups = Promise.all([others.around(resource), others.waitingFor(own)]);
  try {
    const found = await Promise.race([lookups, timeout]);
    if (found === undefined) return { lines: ["The cluster did not report the holder in time."], others: [] };
    const [situation, waiting] = found;
    const wanted = own.filter(({ lock }) => (waiting.get(lock) ?? 0) > 0).map(({ shown }) => shown);
    const lines = situationLines({ ...situation, waiting: situation.waiting - (isAwaited ? 1 : 0) });
    const mutual = `Others are waiting for locks that you hold: ${wanted.join(", ")}. Release what you can, to avoid a deadlock.`;
    return { lines: wanted.length === 0 ? lines : [...lines, mutual], others: situation.others };
  } catch (error) {
    return { lines: [explain(error)], others: [] };
  }
}

async function release(agent: Agent, { given }: Call): Promise<ToolResult> {
  const { holdings } = agent;
  if (given["all"] === true) {
    holdings.releaseLapsed();
    const resources = [...holdings.held.map(({ resource }) => resource), ...holdings.awaited];
    const results = await Promise.all(resources.map((resource) => releaseOne(agent, resource)));
    const text = results.map((one) => one.text).join("\n") || "You hold no locks.";
    return { text, fields: { state: "free", what: resources.map(({ shown }) => shown) } };
  }
  return releaseOne(agent, resourceIn(agent, given));
}

async function releaseOne({ holdings, explain }: Agent, resource: AgentResource): Promise<ToolResult> {
  const { shown } = resource;
  const fields = { state: "free", what: shown };
  try {
    const outcome = await holdings.release(resource);
    if (outcome === "released") return { text: `Released ${shown}.`, fields };
    if (outcome === "no-longer-waiting") return { text: `You are no longer waiting for ${shown}.`, fields };
    const around = holdings.held.find((one) => resource.above.includes(one.resource.lock));
    const more = around === undefined ? "" : ` You hold ${around.resource.shown}, which covers it.`;
    return {
      text: `You did not hold the lock on ${shown}.${more}`,
      fields: { ...fields, state: "not-held" },
    };
  } catch (error) {
    if (error instanceof LockLostError) {
      const text = `The lock on ${shown} was LOST before you released it, so others may have modified it. Check it for changes.`;
      return { text, fields: { ...fields, lost: [shown] } };
    }
    return {
      text: `${shown} will be released as soon as the cluster is reachable again. ${explain(error)}`,
      fields,
    };
  }
}

async function showHolder(agent: Agent, { given }: Call): Promise<ToolResult> {
  const resource = resourceIn(agent, given);
  const { shown } = resource;
  const { holdings, others } = agent;
  const covers = ({ resource: { lock } }: Holding): boolean =>
    lock === resource.lock || resource.above.includes(lock);
  const own = holdings.held.find(covers);
  if (own !== undefined)
    return { text: formatAlreadyHeld(resource, own), fields: { state: "yours", what: shown } };
  const next = holdings.granted.find(covers)?.resource.shown;
  if (next !== undefined) {
    const text = `It is your turn: ${next} is reserved for you. Call wait_for_lock on it before you use it.`;
    return { text, fields: { state: "your-turn", what: shown } };
  }
  const situation = await others.around(resource);
  const isFree = situation.others.length === 0 && situation.freeInMs === undefined;
  const text = isFree ? `${shown} is not locked. Call take_lock before you use it.` : `${shown} is locked.`;
  const warnings = isFree && resource.warning !== undefined ? [resource.warning] : [];
  return {
    text: [text, ...warnings, ...situationLines(situation)].join("\n"),
    fields: { state: isFree ? "free" : "taken", what: shown, others: situation.others.slice(0, namedMax) },
  };
}

async function list({ holdings, others, resolver }: Agent): Promise<ToolResult> {
  const { held } = holdings;
  const [waiting, found] = await Promise.all([
    others.waitingFor(held.slice(0, listedMax).map(({ resource }) => resource)),
    others.inRepository(),
  ]);
  const own = held.map(({ resource, why: task, sinceMs }) => {
    const seconds = Math.floor((performance.now() - sinceMs) / 1000);
    return { what: resource.shown, why: task, seconds, waiting: waiting.get(resource.lock) ?? 0 };
  });
  const lines = [
    own.length === 0 ? "You hold no locks." : "You hold:",
    ...own.map((one) => {
      const queue = one.waiting === 0 ? "" : ` (${one.waiting} waiting)`;
      return `- ${one.what}, for ${formatDuration(one.seconds * 1000)}: ${JSON.stringify(one.why)}${queue}`;
    }),
    ...holdings.awaited.map((resource) => {
      const isNext = holdings.granted.some((one) => one.resource === resource);
      return `- a queue position for ${resource.shown}${isNext ? ". It is your turn: call wait_for_lock" : ""}`;
    }),
    found.others.length === 0
      ? `No other client holds a lock in ${resolver.prefix}.`
      : `Held by others in ${resolver.prefix}:`,
    ...otherLines(found.others, listedMax),
    ...(found.isAll ? [] : ["This list may be incomplete. Check a specific resource with who_has_lock."]),
  ];
  return {
    text: lines.join("\n"),
    fields: { state: "listed", yours: own, others: found.others.slice(0, listedMax) },
  };
}
