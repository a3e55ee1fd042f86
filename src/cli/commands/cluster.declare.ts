/** Declares the commands for cluster administration and access control. */
import type { CommandTable } from "../declare.ts";
import { clusterFile, integerRange, type Options, overrides, ownNode, restoring } from "../options.ts";

const limit = integerRange(0, 100_000_000);

/** Options shared by membership changes. */
const changeOptions: Options = {
  "--dry-run": "show the resulting quorum without changing anything",
  "--no-wait": "do not wait for the change to complete",
  "--within <duration>": [
    "how long to wait for the change to complete",
    (option) => option.default(300_000, "5m"),
  ],
};

/** Options that identify a joining node. */
const joining: Options = {
  "--incarnation <hex>":
    "incarnation of the node's data directory, if two nodes with this ID are waiting to join",
  "--peer <host:port>": "address for peer traffic (default: the one the node advertises)",
  "--http <host:port>": "address for client traffic; must be given with --peer",
  "--unchecked": "skip checking that the node is reachable at these addresses",
};

export const accessCommands: CommandTable = {
  whoami: {
    summary: "show the permissions of your access token",
    details:
      "Without an access token, shows the permissions of anonymous clients. Exits with 77 if they have none.",
    examples: {
      "holdfast whoami --token-file tls/admin.token": "identify the access token stored in a file",
    },
    load: async () => (await import("./cluster.ts")).whoami,
  },
  token: {
    summary: "manage access tokens and their roles",
    examples: {
      "holdfast token set billing acquire:billing/ --to billing.token":
        "create an access token for an application that locks names under billing/",
      "holdfast token ls": "list all access tokens and their permissions",
    },
  },
  "token set <name> [grant...]": {
    summary: "create an access token and print its secret, or replace its permissions",
    details: [
      "A grant is a role and the names it applies to: acquire:billing/ for every name under that prefix, acquire:billing/close",
      "for one name, read:* for all. Each role includes the preceding ones: monitor, read, acquire, operate, admin. The role backup",
      "allows only backups and monitoring. The secret is printed only once, when it is created.",
    ],
    operands: {
      name: "token name, such as billing or ci",
      grant: "ROLE:NAMES, such as acquire:billing/; replaces all current grants (default: keep them)",
    },
    options: {
      "--to <file>": "write a new secret to this file, with mode 0600 (default: stdout)",
      "--expires <duration>":
        "token lifetime, such as 30d, or 0 for no expiry; an expired access token can release but not acquire",
      "--new-secret": "rotate the secret; the old one stays valid for 10 minutes",
      "--no-secret": "accept only JWTs (security.issuers): print no secret, and invalidate any existing one",
      "--now": "invalidate the old secret immediately, for example after a leak",
      "--sessions-max <count>": [
        "maximum number of live sessions (default 0: 90% of the cluster's limit)",
        limit,
      ],
      "--claims-max <count>": [
        "maximum number of live claims (default 0: 90% of the cluster's limit)",
        limit,
      ],
    },
    examples: {
      "holdfast token set ci acquire:ci/ read:*": "allow locking under ci/ and read access to all names",
      "holdfast token set nightly backup": "allow backups without the admin role",
      "holdfast token set ci --new-secret --now": "replace a leaked secret",
      "holdfast token set ci --sessions-max 50": "limit the access token to 50 sessions",
    },
    load: async () => (await import("./tokens.ts")).setToken,
  },
  "token ls": {
    summary: "list access tokens with their permissions and quota usage",
    examples: { "holdfast token ls -o json": "list them as JSON" },
    load: async () => (await import("./tokens.ts")).listTokens,
  },
  "token delete <name>": {
    summary: "delete an access token so that it can no longer authenticate",
    details: [
      "Locks acquired with the access token stay held until their leases expire. To end the token's sessions immediately, run",
      "`holdfast session kill --of-token NAME --reason TEXT`.",
    ],
    operands: { name: "token name" },
    examples: { "holdfast token delete ci": "delete the access token ci" },
    load: async () => (await import("./tokens.ts")).deleteToken,
  },
};

export const clusterCommands: CommandTable = {
  "top [prefix]": {
    summary: "live dashboard of nodes, leader, claims and the most contended locks",
    details: [
      "Shows each node's role, replication lag and disk status, overdue and failing jobs, and the locks and semaphores with",
      "the longest queues. Press q to quit. Keeps running while nodes are down or there is no leader. If stdout is not a",
      "terminal, or with JSON output, it prints a single sample and exits, with code 69 if there is no leader.",
    ],
    operands: { prefix: "show only jobs, locks and semaphores whose names start with this prefix" },
    options: {
      "--interval <duration>": ["refresh interval", (option) => option.default(2_000, "2s")],
      "--once": "print a single sample and exit",
    },
    examples: {
      "holdfast top": "monitor the local cluster",
      "holdfast top billing/ --interval 500ms": "show only locks under billing/, and refresh faster",
      "holdfast top -o json | jq '.nodes[] | {id, role, lagEntries}'": "print a single sample as JSON",
    },
    load: async () => (await import("./top.ts")).top,
  },
  cluster: {
    summary: "manage the cluster: status, membership, backup and restore, settings",
    examples: {
      "holdfast cluster status": "show the members, the leader and replication lag",
      "holdfast cluster add n4": "add a running node that was initialized with `init --join`",
      "holdfast cluster transfer-leadership --to n2": "make n2 the leader",
    },
  },
  "cluster status": {
    summary: "show cluster health: members, leader and replication lag",
    details:
      "Reports the leader's view, or another node's view if the leader is unreachable. Exits with 69 if there is no leader.",
    examples: {
      "holdfast cluster status": "query the local node",
      "holdfast cluster status --endpoint http://10.0.3.7:7400 -o json": "query another node and print JSON",
    },
    load: async () => (await import("./cluster.ts")).status,
  },
  "cluster members": {
    summary: "list members and nodes waiting to join",
    details:
      "Reports the leader's view, or another node's view if the leader is unreachable. Only the leader's list of joining nodes is authoritative.",
    examples: { "holdfast cluster members": "show each member's ID, role and data directory incarnation" },
    load: async () => (await import("./members.ts")).members,
  },
  "cluster add <id>": {
    summary: "add a node that is waiting to join, or update a member's addresses",
    details: [
      "First create the node's data directory with `holdfast init --join` and start the node; it waits until it is added.",
      "It catches up as a learner and is then promoted to a voter. The command waits for the promotion.",
      "Given an existing member's ID with --peer and --http, updates that member's addresses.",
    ],
    operands: { id: "node ID" },
    options: { ...joining, ...changeOptions },
    examples: {
      "holdfast cluster add n4 --dry-run": "preview the resulting quorum",
      "holdfast cluster add n4": "add n4 and wait until it is a voter",
      "holdfast cluster add n2 --peer 10.0.3.8:7410 --http 10.0.3.8:7400": "update the addresses of n2",
    },
    load: async () => (await import("./members.ts")).add,
  },
  "cluster remove <id>": {
    summary: "remove a member; its process exits with 72",
    details:
      "Rejected unless a quorum of the remaining members is reachable. The leader can be removed too; another member takes over.",
    operands: { id: "member ID" },
    options: { ...changeOptions },
    examples: {
      "holdfast cluster remove n4 --dry-run": "preview the resulting quorum",
      "holdfast cluster remove n4": "remove n4",
    },
    load: async () => (await import("./members.ts")).remove,
  },
  "cluster replace <id>": {
    summary: "replace a member with a node that is waiting to join, in one step",
    details: [
      "Use this when a member's disk or host is lost; the old member does not need to be reachable. The replacement may reuse",
      "the member's ID, but needs a new data directory created by `holdfast init --join`.",
    ],
    operands: { id: "ID of the member to replace" },
    options: { "--by <id>": "ID of the replacement (default: the same ID)", ...joining, ...changeOptions },
    examples: {
      "holdfast cluster replace n3": "replace n3 with a reinitialized node of the same ID",
      "holdfast cluster replace n3 --by n4": "replace n3 with n4",
    },
    load: async () => (await import("./members.ts")).replace,
  },
  "cluster snapshot": {
    summary: "trigger a snapshot on one node",
    details:
      "Nodes take snapshots automatically (node.snapshotEveryBytes). This command takes one now, on the node given by --endpoint.",
    examples: {
      "holdfast cluster snapshot --endpoint http://10.0.3.7:7400":
        "take a snapshot before copying that node's disk",
    },
    load: async () => (await import("./backup.ts")).snapshot,
  },
  "cluster backup <file>": {
    summary: "write an online backup of the cluster state to a file",
    details: [
      "The backup contains every write acknowledged before the request: sessions, claims, locks, semaphores, settings and fencing tokens.",
      "It is verified as it downloads and renamed into place only when complete. It contains secret session IDs, so protect it",
      "as you would a data directory. Needs the backup or admin role. If the leader is unreachable from this host, a follower",
      "proxies the request. If it cannot, it serves its own state, which may lack the latest writes.",
    ],
    operands: { file: "output file or pipe, - for stdout, or a directory with --keep" },
    options: {
      "--force": "overwrite an existing file",
      "--keep <count>": [
        "write a timestamped file into the directory, then delete all but this many of the cluster's backups there",
        integerRange(1, 100_000),
      ],
    },
    examples: {
      "holdfast cluster backup holdfast-monday.backup": "write a backup for `cluster restore`",
      "holdfast cluster backup /backups --keep 14": "keep the 14 latest backups in a directory",
    },
    load: async () => (await import("./backup.ts")).backup,
  },
  "cluster restore <file>": {
    isLocal: true,
    summary: "create a node's data directory for a new cluster from a backup",
    details: [
      "Run this for each initial member with the same file, then start them all. The result is a new cluster with a new ID. The old",
      "sessions end, their locks become available once their leases and lock-delays expire, and fencing tokens resume far above",
      "those in the backup. The new cluster waits 125 s before it serves, for the leases that were granted after the backup.",
      "Never run the old and new clusters at once for the same resources: both could grant the same lock.",
    ],
    operands: { file: "a file written by `cluster backup`, a pipe, or - for stdin" },
    options: {
      ...clusterFile,
      ...ownNode,
      ...overrides,
      ...restoring,
    },
    examples: {
      "holdfast cluster restore monday.backup --config cluster.yaml --id n1 --data /var/lib/holdfast/n1":
        "restore the data directory of n1",
    },
    load: async () => (await import("./backup.ts")).restore,
  },
  "cluster transfer-leadership": {
    summary: "transfer Raft leadership to another member, for example before maintenance",
    options: { "--to <id>": "the new leader (default: the most up-to-date member)" },
    examples: {
      "holdfast cluster transfer-leadership": "transfer to the most up-to-date member",
      "holdfast cluster transfer-leadership --to n3": "transfer to n3",
    },
    load: async () => (await import("./cluster.ts")).transferLeadership,
  },
  "cluster settings": {
    summary: "show or change cluster-wide settings",
    details:
      "Settings are taken from the first leader's cluster file at bootstrap. After that, only `cluster settings set` changes them.",
    examples: {
      "holdfast cluster settings": "list all settings with their descriptions",
      "holdfast cluster settings set lockDelayMs 2s": "change a setting",
    },
    load: async () => (await import("./cluster.ts")).showSettings,
  },
  "cluster settings set <key> <value>": {
    summary: "change a setting on all nodes",
    details: "Existing grants are not affected: a lower limit only rejects new requests.",
    operands: {
      key: "setting name, such as lockDelayMs",
      value: "an integer, or for durations a value such as 250ms, 10s or 1h",
    },
    examples: { "holdfast cluster settings set defaultTtlMs 30s": "set the default session TTL" },
    load: async () => (await import("./cluster.ts")).setSetting,
  },
};
