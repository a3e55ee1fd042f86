/**
 * Formats a history for display (one line per operation, in send order) and for storage (JSON Lines). Does no
 * I/O.
 */
import type { Finding, History, Operation } from "./history.ts";

/** Number of context lines before and after each operation in a finding. */
const contextLines = 3;

/** Formats each finding with its operations and their neighbors. */
export function formatFindings(history: History, findings: readonly Finding[]): string {
  return findings.map((finding) => `${formatFinding(finding)}\n${excerpt(history, finding)}`).join("\n");
}

export function formatFinding({ rule, detail }: Finding): string {
  return `${rule}: ${detail}`;
}

/** Formats the finding's operations, marked with `>`, and their neighbors. */
function excerpt({ operations }: History, finding: Finding): string {
  const ordered = operations.toSorted((a, b) => a.sentAt - b.sentAt || a.id - b.id);
  const named = new Set(finding.operations);
  const shown = new Set<number>();
  ordered.forEach(({ id }, i) => {
    if (!named.has(id)) return;
    for (let j = Math.max(0, i - contextLines); j <= Math.min(ordered.length - 1, i + contextLines); j++)
      shown.add(j);
  });
  return ordered
    .flatMap((operation, i) =>
      shown.has(i) ? [`${named.has(operation.id) ? ">" : " "} ${formatOperation(operation)}`] : [],
    )
    .join("\n");
}

/** Example: `#7 anna 12.000…15.250 acquire {"claimId":"c-1"} -> r40 {"kind":"held"}`. */
export function formatOperation(operation: Operation): string {
  const { id, client, sentAt, respondedAt, revision, kind, response: received, ...request } = operation;
  const until = respondedAt === undefined ? "?" : respondedAt.toFixed(3);
  const response = received === undefined ? "no response" : `r${revision ?? "?"} ${JSON.stringify(received)}`;
  return `#${id} ${client} ${sentAt.toFixed(3)}…${until} ${kind} ${JSON.stringify(request)} -> ${response}`;
}

// ---- files ------------------------------------------------------------------------------------------------

const lists = [
  "operations",
  "leaseIntervals",
  "uses",
  "abandoned",
  "unattended",
  "healthy",
  "notes",
  "jobs",
] as const;

/**
 * Encodes the history as JSON Lines: a header, followed by the records. Each record is tagged with the name
 * of its list.
 */
export function encodeHistory(history: History): string {
  const { capacities, drift, lockDelayMs, remembered } = history;
  const head = { capacities: [...capacities], drift, lockDelayMs, remembered };
  const lines = [JSON.stringify(head)];
  for (const list of lists) {
    for (const record of history[list] ?? []) lines.push(JSON.stringify([list, record], encodeValue));
  }
  return `${lines.join("\n")}\n`;
}

/** Decodes the output of `encodeHistory`. Throws on other input. */
export function decodeHistory(text: string): History {
  const [head = "", ...lines] = text.split("\n").filter((line) => line !== "");
  const { capacities, drift, lockDelayMs, remembered } = JSON.parse(head) as {
    readonly capacities: readonly (readonly [string, number])[];
    readonly drift: number;
    readonly lockDelayMs: number;
    readonly remembered?: number;
  };
  const records: Partial<Record<(typeof lists)[number], unknown[]>> = {
    operations: [],
    leaseIntervals: [],
    uses: [],
    abandoned: [],
    unattended: [],
    healthy: [],
  };
  for (const line of lines) {
    const [list, record] = JSON.parse(line) as readonly [(typeof lists)[number], unknown];
    records[list] ??= [];
    records[list].push(decodeValue(record));
  }
  const settings = { capacities: new Map(capacities), drift, lockDelayMs };
  return {
    ...(records as unknown as History),
    ...settings,
    ...(remembered === undefined ? {} : { remembered }),
  };
}

const infinities: ReadonlyMap<number, string> = new Map([
  [Infinity, "+"],
  [-Infinity, "-"],
]);

function encodeValue(_key: string, value: unknown): unknown {
  if (value === undefined) return { $: "undefined" };
  const sign = typeof value === "number" ? infinities.get(value) : undefined;
  return sign === undefined ? value : { $: sign };
}

/** This is not implemented as a JSON reviver, because a reviver drops properties that become undefined. */
function decodeValue(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(decodeValue);
  if (typeof value !== "object" || value === null) return value;
  if ("$" in value) return value.$ === "undefined" ? undefined : value.$ === "+" ? Infinity : -Infinity;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, decodeValue(inner)]));
}
