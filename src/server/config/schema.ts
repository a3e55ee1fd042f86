/**
 * The table of all cluster file keys except `members` and `security.issuers`. The parser, the environment variable names and the
 * docs are derived from it.
 */
import { rankedRoles } from "../../api/access.ts";
import { type SettingName, settingBounds, settingNames } from "../../core/locks/settings.ts";
import { defaultNode, defaultTiming } from "./types.ts";

export type FieldType =
  /** An integer from `min` to `max`, inclusive. */
  | {
      readonly kind: "integer";
      readonly unit: "milliseconds" | "bytes" | "count";
      readonly min: number;
      readonly max: number;
      readonly fallback: number;
    }
  | { readonly kind: "boolean"; readonly fallback: boolean }
  /** A comma-separated list of host names. */
  | { readonly kind: "hosts"; readonly fallback: readonly string[] }
  /** `host:port`; absent by default. */
  | { readonly kind: "address" }
  /** One of `words`; absent by default. */
  | { readonly kind: "word"; readonly words: readonly string[] }
  /** A string that matches `pattern`, which `rule` explains; absent by default. */
  | { readonly kind: "pattern"; readonly pattern: RegExp; readonly rule: string }
  /** A file or directory, relative to the cluster file; absent by default. */
  | { readonly kind: "path" }
  /** 1–64 characters from `A-Za-z0-9._-`; required. */
  | { readonly kind: "name" };

export interface Field {
  /** For example `timing.tickMs`. Contains at most one dot. */
  readonly path: string;
  readonly type: FieldType;
  /** The description shown in help and docs. */
  readonly doc: string;
}

/** The maximum number of initial members in a cluster file. */
export const membersMax = 15;

/** The one setting that cannot be configured. It is always twice the election timeout. */
export const derivedSetting = "electionTimeoutMaxMs" satisfies SettingName;

type Bounds = readonly [min: number, max: number, doc: string];

function integer(path: string, fallback: number, [min, max, doc]: Bounds): Field {
  const unit = /Ms(Max)?$/.test(path) ? "milliseconds" : path.endsWith("Bytes") ? "bytes" : "count";
  return { path, doc, type: { kind: "integer", unit, min, max, fallback } };
}

function group<Name extends string>(
  prefix: string,
  bounds: Readonly<Record<Name, Bounds>>,
  defaults: Readonly<Record<NoInfer<Name>, number>>,
): readonly Field[] {
  const names = Object.keys(bounds) as Name[];
  return names.map((name) => integer(`${prefix}.${name}`, defaults[name], bounds[name]));
}

/** The replicated settings that a cluster file may set. A test compares this list with `settingNames`. */
export const fileSettingNames: readonly SettingName[] = settingNames.filter(
  (name) => name !== derivedSetting,
);

/** The lock machine's settings, except the derived one. */
const settingFields: readonly Field[] = fileSettingNames.map((name) => {
  const { fallback, min, max, doc } = settingBounds[name];
  return integer(`settings.${name}`, fallback, [min, max, doc]);
});

/** All fields, in the order in which they are printed and documented. */
export const fields: readonly Field[] = [
  { path: "clusterName", type: { kind: "name" }, doc: "Cluster name. Must be the same on every node." },
  ...group(
    "timing",
    {
      tickMs: [
        5,
        1000,
        "Tick interval. The heartbeat interval and the election timeout must be multiples of it.",
      ],
      heartbeatMs: [5, 1000, "Interval between leader heartbeats. Doubled while the cluster is idle."],
      // The peer handshake timeout in `server.ts` must stay above this maximum.
      electionTimeoutMs: [
        15,
        2500,
        "Time without leader contact before a follower starts an election. The actual timeout is randomized between one and two times this value.",
      ],
    },
    defaultTiming,
  ),
  {
    path: "timing.earlySuspicion",
    type: { kind: "boolean", fallback: defaultTiming.earlySuspicion },
    doc: "Start an election after three missed heartbeats, instead of waiting for the election timeout. Defaults to false if you change `electionTimeoutMs`.",
  },
  ...settingFields,
  ...group(
    "node",
    {
      bodyBytes: [1024, 1_048_576, "Maximum size of a request body."],
      batchBytes: [1024, 8_388_608, "Maximum size of a batch request body."],
      connections: [1, 1_000_000, "Maximum number of client connections."],
      jobs: [0, 10_000, "Maximum number of monitored jobs. One access token may use half of them."],
      redirectedClients: [
        0,
        1_000_000,
        "Maximum number of WebSocket clients that a follower redirects to the leader every 10 seconds. The follower proxies the rest. With 0, it also proxies all HTTP requests.",
      ],
      logBytes: [65_536, 68_719_476_736, "Log size on disk at which writes are rejected."],
      snapshotEveryBytes: [
        4_096,
        17_179_869_184,
        "Log growth since the last snapshot that triggers a new snapshot. Capped at a quarter of logBytes.",
      ],
      historyBytes: [
        0,
        4_294_967_296,
        "Disk space for the history of finished claims: at least 131072, or 0 to disable history.",
      ],
      memoryBytes: [
        0,
        Number.MAX_SAFE_INTEGER,
        "Memory for the node and its snapshot process: at least 67108864, or 0 for the cgroup's limit or the host's memory.",
      ],
    },
    defaultNode,
  ),
  {
    path: "listen.http",
    type: { kind: "address" },
    doc: "Address to bind for clients, if it differs from this node's entry in members.",
  },
  {
    path: "listen.peer",
    type: { kind: "address" },
    doc: "Address to bind for peers, if it differs from this node's entry in members.",
  },
  {
    path: "security.tls",
    type: { kind: "path" },
    doc: "Certificate directory written by `holdfast cert`, relative to this file. Enables TLS on both ports.",
  },
  {
    path: "security.memberIdentity",
    type: {
      kind: "pattern",
      pattern: /^(dns:[\w.-]*\{id\}[\w.-]*\.[\w.-]+|uri:[a-z][a-z0-9+.-]*:[\w.:/@~-]+\{id\}[\w.:/@~-]*)$/,
      rule: 'use a DNS name or URI with one {id}, such as "dns:{id}.locks.example" or "uri:spiffe://example.org/holdfast/{id}"',
    },
    doc: "Name that identifies a member in certificates from an external CA, such as `dns:{id}.locks.example`.",
  },
  {
    path: "security.plain",
    type: { kind: "boolean", fallback: false },
    doc: "Also accept plaintext connections, while migrating a running cluster to TLS.",
  },
  {
    path: "security.anonymous",
    type: { kind: "word", words: rankedRoles },
    doc: "Role of callers without an access token. Defaults to none if `tls` is set, otherwise admin.",
  },
  {
    path: "security.open",
    type: { kind: "boolean", fallback: false },
    doc: "Allow starting without `tls`, or with anonymous access, even though other hosts can reach this node.",
  },
  {
    path: "security.hosts",
    type: { kind: "hosts", fallback: [] },
    doc: "Additional comma-separated host names at which clients reach this node, such as a proxy or service name.",
  },
];

/**
 * Splits `timing.tickMs` into the group `timing` and the key `tickMs`. Top-level keys are in the group "".
 */
export function splitPath(path: string): readonly [group: string, key: string] {
  const dot = path.indexOf(".");
  return [path.slice(0, Math.max(0, dot)), path.slice(dot + 1)];
}

export function fieldsOf(group: string): readonly Field[] {
  return fields.filter(({ path }) => splitPath(path)[0] === group);
}

export const groupNames: readonly string[] = [
  ...new Set(fields.map(({ path }) => splitPath(path)[0]).filter((group) => group !== "")),
];

/** Returns the keys of a group, or the top-level keys for "". */
export function keysOf(group: string): readonly string[] {
  const below = fieldsOf(group).map(({ path }) => splitPath(path)[1]);
  if (group === "security") return [...below, "issuers"];
  return group === "" ? [...below, "members", ...groupNames] : below;
}

/**
 * Maps a path to its environment variable: `timing.electionTimeoutMs` →
 * `HOLDFAST_TIMING_ELECTION_TIMEOUT_MS`.
 */
export function environmentName(path: string): string {
  return `HOLDFAST_${path.replaceAll(".", "_").replace(/[A-Z]/g, "_$&").toUpperCase()}`;
}
