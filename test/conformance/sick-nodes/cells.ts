/**
 * The fault matrix: what a sick node may cost a client while a quorum works (docs/reference/clients.md#sick-nodes).
 * The tests in virtual time and on real nodes both take their cells and bounds from here.
 */

export const dimensions = {
  client: ["TypeScript", "Python", "Go", "Java", "holdfast run"],
  /** At the moment of the fault. A new client sends its first request after it. */
  age: ["new", "just granted", "a minute old"],
  members: [3, 5],
  tls: [false, true],
  /** Behind the load balancer, the members' advertised addresses are out of the client's reach. */
  endpoints: ["all addresses", "one address", "one name", "a load balancer"],
  /** The client reaches the sick follower first, or else the leader. Two are that follower and the leader. */
  sick: ["the leader", "its follower", "two of five"],
  fault: ["killed", "hung", "cut off", "not joined"],
  operation: ["try-lock", "wait", "hold", "close", "health"],
} as const;

export type Cell = { readonly [Name in keyof typeof dimensions]: (typeof dimensions)[Name][number] };

/** The client's timeout for a try-lock. `close` and `health` have the same one built in. */
export const shortTimeoutMs = 2_000;

export type Expectation =
  /** The operation succeeds, at most this long after it starts. A wait counts from the rival's release. */
  | { readonly kind: "bounded"; readonly withinMs: number }
  /** The holder keeps its lock for longer than the default TTL. */
  | { readonly kind: "kept" }
  | { readonly kind: "unbounded"; readonly reason: string };

export function allCells(): readonly Cell[] {
  let cells: readonly object[] = [{}];
  for (const [name, values] of Object.entries(dimensions))
    cells = cells.flatMap((cell) => values.map((value) => ({ ...cell, [name]: value })));
  return (cells as readonly Cell[]).filter(exists);
}

function exists({ client, age, members, sick, operation }: Cell): boolean {
  if (sick === "two of five" && members === 3) return false;
  // Each CLI command is a new client.
  return client !== "holdfast run" || age === "new" || !["try-lock", "health"].includes(operation);
}

export function titleOf({ client, age, members, tls, endpoints, sick, fault, operation }: Cell): string {
  return `${client}, ${age}, ${members} members${tls ? " with TLS" : ""}, ${endpoints}, ${sick} ${fault}: ${operation}`;
}

export function expectationOf(cell: Cell): Expectation {
  const reason = cell.age === "new" ? excuseOfNew(cell) : undefined;
  if (reason !== undefined) return { kind: "unbounded", reason };
  return cell.operation === "hold" ? { kind: "kept" } : { kind: "bounded", withinMs: boundMsOf(cell) };
}

/** A client that has never been served cannot tell a node that hangs from an overloaded cluster. */
function excuseOfNew({ endpoints, sick, fault, operation }: Cell): string | undefined {
  if (endpoints === "one address") return "its only endpoint is sick before it has discovered the members";
  if (fault !== "hung") return undefined;
  const hasShortTimeout = operation === "try-lock" || operation === "health";
  if (endpoints === "all addresses")
    return sick === "two of five" && hasShortTimeout
      ? "each node that hangs takes up to half of 2 s"
      : undefined;
  if (hasShortTimeout) return "its first try uses up a timeout of 2 s";
  return sick === "two of five" ? "two tries use up the default timeout" : undefined;
}

/** Within minutes of a leader change, a silent leader is replaced only by the election timer. This allows two of its rounds. */
const electionMsMax = 3_000;
const leaveMs = 500;

/** Returns the cost that the manual states for a short call: the election, and half a second for each sick node. */
export function costMsOf({ sick, operation }: Cell, electionMs = 0): number {
  const spansElection = sick !== "its follower" && (operation === "try-lock" || operation === "close");
  return spansElection && electionMs <= electionMsMax
    ? electionMs + (sick === "two of five" ? 2 : 1) * leaveMs
    : 0;
}

/** Returns true if a call that failed after `ms` kept trying, and the election left it too little of its timeout. */
export function isExcusedByElection(cell: Cell, electionMs: number, ms: number): boolean {
  // Its process starts after the election.
  if (cell.client === "holdfast run" && cell.age === "new") return false;
  return costMsOf(cell, electionMs) >= shortTimeoutMs && ms > Math.min(electionMs, shortTimeoutMs - leaveMs);
}

function boundMsOf({ age, endpoints, sick, fault, operation }: Cell): number {
  const isSilent = fault === "hung" || fault === "cut off";
  if (operation === "wait" && isSilent) {
    // No other node can report the sick one, so the poll or the pings must time out.
    if (endpoints === "a load balancer" || sick === "two of five") return 20_000;
    return 4_000;
  }
  // A first lock takes three requests, each with its own timeout.
  return age === "new" && operation === "try-lock" ? 3 * shortTimeoutMs : shortTimeoutMs;
}
