/**
 * Declares the commands that create, run and inspect nodes: `dev`, `install`, `init`, `server`, `doctor`, `log …`,
 * `config …`.
 */
import type { CommandTable } from "../declare.ts";
import { clusterFile, integerRange, nonEmpty, overrides, ownNode, required, restoring } from "../options.ts";

export const nodeCommands: CommandTable = {
  dev: {
    summary: "run a local cluster for development",
    details: [
      "Starts each node as a separate process, waits for a leader, and prints example commands. Data is kept between",
      "runs. In a terminal, q quits, k kills the leader, and r restarts stopped nodes.",
      "HTTP ports start at PORT, and peer ports at PORT + 10.",
    ],
    options: {
      "--nodes <count>": [
        "number of nodes (default: 3, or the number in the existing data directory)",
        integerRange(1, 9),
      ],
      "--data <dir>": [
        "directory for the nodes' data",
        nonEmpty,
        (option) => option.default("./.holdfast-dev"),
      ],
      "--port <port>": [
        "HTTP port of the first node (default: 7400, or the port of the previous run)",
        integerRange(1, 65500),
      ],
      "--secure":
        "enable TLS and create an admin token, as in production; later runs on the same data keep TLS",
      "--demo": "also run a few workers and jobs, one of which fails",
      "--fresh": "delete the data of earlier `dev` runs first",
    },
    examples: {
      "holdfast dev": "start three nodes on ports 7400, 7401 and 7402",
      "holdfast dev --nodes 5 --port 7500 --fresh": "start a new five-node cluster on other ports",
      "holdfast dev -o json": "print events (ready, leader, node-down) as one JSON object per line",
    },
    load: async () => (await import("./dev.ts")).dev,
  },
  install: {
    summary: "install, upgrade or restore a node on this host, under systemd",
    details: [
      "Run this as root from the unpacked release archive. It installs the program, the holdfast user, the cluster file, the certificates",
      "and the unit, initializes the data directory, and starts the node. It performs only the steps that are needed, so it is safe to",
      "repeat, and it never overwrites data. The node's certificate directory, such as n1/, is moved from next to the cluster file.",
    ],
    options: {
      "--config <file>": ["cluster file to install (default: keep the installed one)", nonEmpty],
      "--id <id>": [
        "this node's ID (default: the member whose certificates or data are on this host)",
        nonEmpty,
      ],
      "--join": [
        "join an existing cluster instead of bootstrapping a new one",
        (option) => option.conflicts("restore"),
      ],
      "--restore <file>": [
        "bootstrap a new cluster from this backup (- for stdin), and move existing data aside",
        nonEmpty,
      ],
      ...restoring,
      "--backups [token-file]": [
        "schedule daily backups on this host; a secured cluster needs an access token with the backup role",
        (option) => option.conflicts(["join", "restore"]),
      ],
      "--rollback": [
        "return to the release that this host ran before its last upgrade",
        (option) => option.conflicts(["config", "join", "restore", "backups"]),
      ],
      "--force": "restart the node even if that interrupts the quorum",
      "--within <duration>": [
        "how long to wait for the node to start",
        (option) => option.default(120_000, "2m"),
      ],
      "--dry-run": "print the steps without performing them",
    },
    examples: {
      "holdfast install --config cluster.yaml":
        "set up an initial member, or update its cluster file and certificates",
      "holdfast install --config cluster.yaml --join": "set up a node that joins a running cluster",
      "holdfast install --restore monday.backup --dry-run": "show what a restore would do",
    },
    load: async () => (await import("./install.ts")).install,
  },
  uninstall: {
    summary: "stop this host's node, and remove what `install` created",
    details: [
      "Run this as root. It removes the units, the backup timer and the program, and keeps data, keys and backups unless told to",
      "delete them. The node stays a member until `holdfast cluster remove` or `replace`.",
    ],
    options: {
      "--delete-data": "also delete /var/lib/holdfast, including data from before a restore",
      "--delete-keys":
        "also delete /etc/holdfast: the cluster file, the certificates and the backups' access token",
      "--delete-backups": "also delete this cluster's backups in /var/lib/holdfast-backup",
      "--force": "stop the node even if the cluster loses its quorum",
      "--dry-run": "print the steps without performing them",
    },
    examples: {
      "holdfast uninstall --delete-data --delete-keys": "retire a host, and keep only its backups",
    },
    load: async () => (await import("./uninstall.ts")).uninstall,
  },
  init: {
    summary: "initialize a node's data directory",
    details: [
      "Run this once per node, before its first start; `server` never initializes a directory. Use --join for a node that will join",
      "an existing cluster or replace a member whose data is lost. Its cluster file must list its own addresses and those of existing",
      "members. Then admit it with `holdfast cluster add` or `replace`.",
    ],
    options: {
      ...clusterFile,
      ...ownNode,
      "--join": "join an existing cluster instead of bootstrapping a new one",
      "--if-needed":
        "for containers that run init on every start: keep an existing data directory, but switch it to join mode if bootstrap failed because the cluster already exists",
      ...overrides,
    },
    examples: {
      "holdfast init --join --config cluster.yaml --id n4 --data /var/lib/holdfast/n4":
        "initialize a fourth node that will join the cluster",
      "holdfast init --config cluster.yaml --id n1 --data /var/lib/holdfast/n1":
        "initialize the data directory of n1",
    },
    load: async () => (await import("./server.ts")).init,
  },
  server: {
    summary: "run a node",
    details: [
      "Runs in the foreground and logs one line per event to stderr. TERM and INT shut it down gracefully.",
      "Cluster file keys can also be set in the environment, for example HOLDFAST_TIMING_TICK_MS=20.",
    ],
    options: {
      ...clusterFile,
      ...ownNode,
      ...overrides,
      "--pid-file <file>": [
        "write the process ID here once the node has loaded its data and listens",
        (option) => option.env("HOLDFAST_PID_FILE"),
      ],
      "--until-stdin-ends": [
        "exit when stdin is closed, and leave SIGINT to the parent process",
        (option) => option.hideHelp(),
      ],
    },
    examples: {
      "holdfast server --config cluster.yaml --id n1 --data /var/lib/holdfast/n1": "run n1",
      "holdfast server --config cluster.yaml --id n1 --data d1 -o ndjson": "log as JSON",
    },
    load: async () => (await import("./server.ts")).server,
  },
  cert: {
    summary: "create, renew and rotate the cluster's TLS certificates",
    details: [
      "Creates a private CA and one directory per member, to be copied to that node. With `security: { tls: tls }` in the cluster",
      "file, both the HTTP and the peer port then use TLS. Run it again after adding members or changing addresses, and",
      "periodically: it renews only what is due. Nodes reload new files without a restart.",
    ],
    options: {
      ...clusterFile,
      "--to <dir>": ["output directory (default: security.tls, or tls next to the cluster file)", nonEmpty],
      "--renew": "renew all member certificates, even if they are not due",
      "--rotate": "rotate the CA without downtime: run three times, copying the directories after each run",
      "--external": "use your own CA: write only the admin token and the sequencer keys",
      "--new-admin":
        "replace the initial admin token; takes effect on each node when you copy its updated directory to it",
      ...overrides,
    },
    examples: {
      "holdfast cert --config cluster.yaml": "create tls/ next to the cluster file",
      "holdfast cert --config cluster.yaml --renew": "renew all certificates with the same CA",
    },
    load: async () => (await import("./cert.ts")).cert,
  },
  "doctor <data>": {
    summary: "check the data directory of a stopped node for corruption",
    details: [
      "Reports whether the node would start, and the contents of its identity, anchor, store and snapshots. Read-only:",
      "works on a copy in TMPDIR, which needs free space of twice the store's size. Exits with the same code as the",
      "server would: 0 if healthy or new, 70 if corrupt or data is lost, 73 if it is not a data directory or is in use.",
    ],
    operands: { data: "data directory" },
    examples: {
      "holdfast doctor /var/lib/holdfast/n1": "find out why a node does not start",
      "holdfast doctor /var/lib/holdfast/n1 -o json": "print the report as JSON",
    },
    load: async () => (await import("./doctor.ts")).doctor,
  },
  "recover <data...>": {
    summary: "disaster recovery: build a backup from a cluster that has lost quorum",
    details: [
      "Use this when a majority of the nodes is permanently lost and there is no newer backup. Reads the data directories of stopped nodes,",
      "reports the last log entry of each, and writes the most up-to-date state as a backup for `cluster restore`. Also reports",
      "whether acknowledged writes may be missing. Read-only: like `doctor`, it works on copies. The restored cluster has",
      "a new ID and rejects any node of the old cluster that comes back.",
    ],
    operands: { data: "all surviving data directories" },
    options: {
      "--to <file>": ["backup file to write", nonEmpty, required],
      "--force": "overwrite an existing file",
    },
    examples: {
      "holdfast recover --to saved.backup n1-data n2-data":
        "recover from two of three directories, even if one is corrupt",
    },
    load: async () => (await import("./backup.ts")).recover,
  },
  log: {
    summary: "inspect the Raft log of a stopped node",
    examples: { "holdfast log dump /var/lib/holdfast/n1": "print the log entries" },
  },
  "log dump <data>": {
    summary: "print a stopped node's log entries, one JSON object per line",
    details: [
      "The first line shows the start of the log and the latest snapshot. Works on a copy and uses the same exit codes as `doctor`; also exits",
      "with 70 if an entry cannot be decoded. Sessions are shown by ref, because their IDs are secrets.",
    ],
    operands: { data: "data directory" },
    options: {
      "--from <index>": [
        "first index to print (default: the first retained entry)",
        integerRange(0, 9007199254740991),
      ],
      "--to <index>": ["last index to print (default: the last entry)", integerRange(0, 9007199254740991)],
    },
    examples: {
      "holdfast log dump /var/lib/holdfast/n1": "print all retained entries",
      "holdfast log dump /var/lib/holdfast/n1 --from 120 --to 140 | jq .command":
        "print the commands of entries 120 to 140",
    },
    load: async () => (await import("./doctor.ts")).logDump,
  },
  config: {
    summary: "validate and inspect cluster files",
    examples: { "holdfast config check cluster.yaml": "validate a cluster file" },
  },
  "config check <file>": {
    summary: "validate a cluster file and report every error with its location",
    details:
      "Applies the environment (HOLDFAST_…) and --set, as `server` does. Exits with 78 if the configuration is invalid.",
    operands: { file: "cluster file" },
    options: overrides,
    examples: {
      "holdfast config check cluster.yaml": "validate cluster.yaml",
      "holdfast config check cluster.yaml --set timing.tickMs=20": "validate it with an override",
    },
    load: async () => (await import("./config.ts")).configCheck,
  },
  "config show <file>": {
    summary: "print the effective configuration",
    details: "Applies defaults, the environment (HOLDFAST_…) and --set, as `server` does.",
    operands: { file: "cluster file" },
    options: {
      "--origin": "show the source of each value: default, file:line:column, environment or flag",
      ...overrides,
    },
    examples: { "holdfast config show cluster.yaml --origin": "show each value and its source" },
    load: async () => (await import("./config.ts")).configShow,
  },
  "config schema": {
    summary: "print the JSON Schema of the cluster file, for editors",
    examples: { "holdfast config schema > cluster.schema.json": "save the schema next to the cluster file" },
    load: async () => (await import("./config.ts")).configSchema,
  },
};
