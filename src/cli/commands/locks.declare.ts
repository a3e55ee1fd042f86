/**
 * Declares the client commands: `run`, locks, semaphores, sessions and `mcp`. The short flags of `run` and
 * `acquire` have the same meaning as in flock(1).
 */
import type { CommandTable, Online } from "../declare.ts";
import type { McpCommandOptions } from "../mcp-options.ts";
import {
  claimGroup,
  env,
  grouped,
  integerRange,
  nonEmpty,
  type Options,
  page,
  required,
  target,
  tokenName,
} from "../options.ts";
import { endSignals, type ForwardedName, forwardedSignals, parseSignal } from "../signals.ts";

/** Options shared by the commands that run a child process under a lock. */
const lossOptions: Options = {
  "--on-lost <signal>": [
    "signal sent to the command if the lock is lost (default: TERM)",
    (option) => option.argParser((text) => parseSignal(text, endSignals)),
  ],
  "--grace <duration>": "time between that signal and KILL (default: 5s)",
  "--leftovers <policy>": [
    "what to do with processes that outlive the command: hold the lock until they exit, terminate them, or ignore them (default: wait)",
    (option) => option.choices(["wait", "terminate", "ignore"]),
  ],
  "--forward-to <processes>": [
    "forward signals to all of the command's processes, or only to the command, if it stops its own workers (default: all)",
    (option) => option.choices(["all", "command"]),
  ],
  "--lock-delay <duration>":
    "how long the lock stays unavailable if this process dies (default: the session's lock-delay)",
  "--ignore <signal>": [
    "ignore this signal in holdfast and in the command; use HUP instead of nohup (repeatable)",
    (option) =>
      option.argParser((text, before: readonly ForwardedName[] = []) => [
        ...before,
        parseSignal(text, forwardedSignals),
      ]),
  ],
};

const commandOptions: Options = {
  "-c, --command <text>": "run this string with /bin/sh instead of the arguments after --",
  "-v, --verbose": "log progress to stderr",
  "--json": "log progress to stderr as one JSON object per line",
};

const sessionOptions: Options = {
  "--label <text>": "identifies this holder to other clients (default: user@host)",
  "--ttl <duration>": "session TTL (default: the cluster setting, normally 15s)",
};

export const lockCommands: CommandTable = {
  "run <name> [words...]": {
    summary: "run a command under a lock or semaphore, like a distributed flock(1)",
    details: [
      "The command follows -- and runs without a shell. Exits with the command's exit code, or 128 + n if signal n killed",
      "it. Waits indefinitely by default. If the lock is lost, the command and all its descendants are terminated, and the",
      "exit code is 90. The lock is released when the command's last process exits, including background processes. The",
      "command's environment contains HOLDFAST_LOCK, _MODE, _FENCE (the fencing token), _SEQUENCER, _NOTE, _CLAIM, _SESSION,",
      "_ENDPOINTS and _OWNER. A nested `holdfast run` reuses the session, and `holdfast note` writes the lock's note.",
    ],
    operands: { name: "lock or semaphore name", words: "the command and its arguments, after --" },
    usage: "[options] <name> -- <command> [arguments...]",
    options: {
      ...grouped("Common options:", {
        "-n, --nonblock": "fail immediately instead of waiting",
        "-w, --wait <duration>": "give up after waiting this long",
        "--max-hold <duration>":
          "terminate the command before the lock has been held this long (exit code 91)",
        "--schedule <cron>":
          "run once per scheduled time of this cron expression, and monitor the job; your scheduler starts the run",
        "--time-zone <zone>": "the schedule's time zone, such as Europe/Berlin (required for a new job)",
      }),
      ...target,
      ...grouped(claimGroup, {
        ...sessionOptions,
        "--ttl <duration>": "session TTL (default: the cluster setting, normally 15s; 2m with --schedule)",
      }),
      ...grouped("Waiting:", {
        "-E, --conflict-exit-code <code>": [
          "exit code if the lock is not acquired (default: 75)",
          integerRange(0, 255),
        ],
        "--if-held <what>": [
          "if the lock is held, exit immediately: with 0 (skip) or 75 (fail)",
          (option) => option.choices(["fail", "skip"]),
        ],
      }),
      ...grouped("Limits and lock loss:", {
        "--at-least <duration>":
          "keep the lock unavailable for at least this long, even if the command finishes sooner (for cron on hosts with clock skew)",
        ...lossOptions,
      }),
      ...grouped("Jobs:", {
        "--once <key>":
          "skip the command and exit with 0 if one of the last 400 successful runs, on any host, used this key",
        "--newer <number>": [
          "run only if this number (such as a build number) is higher than that of the last successful run; with --latest, keep the highest-numbered waiter",
          integerRange(0, Number.MAX_SAFE_INTEGER),
        ],
        "--due-within <duration>":
          "the job is overdue this long after a scheduled time without a success (default: --max-hold, or 1h)",
        "--rerun": "run even if the scheduled time is already done",
        "--keep-stderr":
          "store the last 2 KiB of a monitored job's stderr if it fails; anyone who can read the lock can read that",
        "--overdue-after <duration>":
          "monitor this lock as a job, which is overdue after this long without a success (see `holdfast jobs`)",
      }),
      ...commandOptions,
    },
    commonTasks: {
      "holdfast run db/migrate -- ./migrate": "wait for the lock, then run the command",
      "holdfast run cron/backup --schedule '0 3 * * *' --time-zone UTC --max-hold 2h -- ./backup.sh":
        "in every host's crontab: run a job on one of them, and monitor it",
    },
    examples: {
      "holdfast run reindex -n -- ./reindex --all": "fail if the command is already running on any host",
      "holdfast run gpu --permits 1 --capacity 4 -- python3 train.py": "allow at most four concurrent runs",
      "holdfast run acct/1 --also acct/2 -- ./move-money": "acquire two locks atomically",
      "holdfast run deploy -w 10m -v -c 'make && make install'": "run a shell command line",
    },
    load: async () => (await import("./run.ts")).run,
  },
  "elect <name> [words...]": {
    summary: "leader election: run a command on one host, with automatic failover",
    details: [
      "Waits until this host is elected, runs the command while it is the leader, and campaigns again if leadership is lost.",
      "If the command exits on its own, exits with the same code. The leader is the holder of the lock with this name, so the",
      "command finds its fencing token and sequencer in the environment, as with `holdfast run`.",
    ],
    operands: { name: "election name", words: "the command and its arguments, after --" },
    usage: "[options] <name> -- <command> [arguments...]",
    options: {
      "--value <text>": "value published to other clients, such as this host's address",
      ...sessionOptions,
      ...grouped("Lock loss:", lossOptions),
      ...commandOptions,
    },
    examples: {
      "holdfast elect mailer --value $(hostname):8080 -- ./mailer":
        "start this on every host; only the leader runs ./mailer",
    },
    load: async () => (await import("./run.ts")).elect,
  },
  "acquire <name>": {
    summary: "acquire a lock or semaphore permits, and print the fencing token",
    details: [
      "Waits indefinitely by default. Nothing renews the lock after the command exits, so --ttl must outlast your work. --claim-file",
      "saves what `release` needs; without it, stderr names a temporary file, which a later call deletes an hour after the TTL.",
      "--keep stays in the foreground, renews the session, and releases on TERM, INT, or EOF on a piped stdin.",
      "With --keep, exit code 90 means that the lock was lost.",
    ],
    operands: { name: "lock or semaphore name, such as billing/close" },
    options: {
      ...target,
      "-w, --wait <duration>": "give up after waiting this long (exit code 75)",
      "-n, --nonblock": "fail immediately instead of waiting",
      "--session <id>": ["use this existing session, and renew it while waiting", env("HOLDFAST_SESSION")],
      "--ttl <duration>": "how long the lock lasts without a renewal; required without --keep or --session",
      "--lock-delay <duration>":
        "how long the lock stays unavailable if its holder dies (default: the session's lock-delay)",
      "--max-hold <duration>": "end the hold after this long, even if the session is renewed",
      "--label <text>": "label of the new session, shown to other clients (default: user@host)",
      "--claim-file <file>": "save the IDs to this file for `release --claim-file`",
      "--keep": "stay in the foreground and keep renewing the session",
    },
    examples: {
      "holdfast acquire billing/close -n --ttl 10m --claim-file c && { close-books; holdfast release --claim-file c; }":
        "protect a command that takes at most ten minutes",
      "holdfast acquire billing/close --wait 1m --keep": "hold the lock until Ctrl-C",
      "holdfast acquire gpu --permits 2 --keep": "hold two permits of a semaphore",
      "holdfast acquire deploy/prod --as release-42 --ttl 2h":
        "hold a lock across all steps of a pipeline, on any host",
    },
    load: async () => (await import("./acquire.ts")).acquire,
  },
  "release [claim]": {
    summary: "release (unlock) a claim; exits with 90 if it had already been lost",
    operands: { claim: "claim ID, as printed by acquire" },
    options: {
      "--as <holder>": "release all of this named holder's locks instead of one claim",
      "--session <id>": ["the session that holds the claim", env("HOLDFAST_SESSION")],
      "--claim-file <file>":
        "file written by acquire --claim-file; also closes the session that acquire opened and deletes the file",
    },
    examples: {
      "holdfast release --claim-file c": "release the claim saved in the file c",
      "holdfast release --as release-42": "release a pipeline's locks in its last step",
      "holdfast release 3f9a0c11d2e4b765_1 --session $ID": "release one claim of a session",
    },
    load: async () => (await import("./release.ts")).release,
  },
  "try <name>": {
    summary: "check whether a lock is free, without acquiring it (exit 0 if free, 75 if not)",
    details: "Prints the holder, if any. For a try-lock that acquires the lock, use `acquire -n`.",
    operands: { name: "lock name" },
    examples: { "holdfast try billing/close || echo busy": "print a message if the lock is not free" },
    load: async () => (await import("./resources.ts")).tryLock,
  },
  "ls [prefix]": {
    summary: "list locks that are in use",
    details:
      "If stdout is not a terminal, prints tab-separated columns without a header. With -o json, prints one page and a cursor for the next page.",
    operands: { prefix: "list only names that start with this prefix" },
    options: {
      "--state <state>": [
        "list only locks in this state; free lists locks that are not held but have a note",
        (option) => option.choices(["free", "held", "delayed"]),
      ],
      ...page,
    },
    examples: {
      "holdfast ls billing/": "list the locks under billing/",
      "holdfast ls -o ndjson | jq .lock": "print only the lock names",
    },
    load: async () => (await import("./resources.ts")).listLocks,
  },
  "why [name]": {
    summary: "explain a job, lock or semaphore, or list what needs attention",
    details: [
      "Prints the state, its cause and the next step. Without a name, lists failing, overdue and blocked jobs, waits and delays",
      "of over a minute, unhealthy members, and limits that are over 75% used. It exits with 0 whatever it finds.",
    ],
    operands: { name: "the name of a job, lock or semaphore" },
    examples: {
      "holdfast why": "start here when an alert fires",
      "holdfast why cron/backup": "see why a job is failing",
    },
    load: async () => (await import("./why.ts")).why,
  },
  "show <name>": {
    summary: "show a lock's holders, waiters and recent history",
    operands: { name: "lock name" },
    examples: { "holdfast show billing/close": "inspect billing/close" },
    load: async () => (await import("./resources.ts")).showLock,
  },
  "history [name]": {
    summary: "show who held a lock and who waited, how each claim ended, and exit codes",
    details: [
      "Lists claims, oldest first, including the current holders and waiters. A claim matches a time if it was waiting or held then. A time is",
      'a duration ago (12h, "2 days ago"), a time of day (02:30, 3am), a date (today, "Jan 31 23:00") or a timestamp.',
      "Times are local unless they name a zone. Gaps in the history and omitted short claims are reported on stderr.",
    ],
    operands: { name: "a lock or semaphore, or a prefix that ends in / (default: all that you may read)" },
    options: {
      "--since <time>": "show claims from this time on",
      "--until <time>": "show claims up to and including this time",
      "--at <time>": "show the holders and waiters at this time",
      "--fence <number>": ["show the hold with this fencing token", integerRange(0, Number.MAX_SAFE_INTEGER)],
      "--token <name>": ["show only claims made with the access token of this name", tokenName],
      "--failed": "show only holds that were lost, or whose work failed or was terminated",
      "--prefix": "treat the name as a prefix even if it does not end in /",
      "--limit <count>": [
        "read at most this many finished claims (default: 50, or all with --since, --at or --stats)",
        integerRange(1, Number.MAX_SAFE_INTEGER),
      ],
      "--stats": "show totals per name or group, by total wait (as JSON: per name, in name order)",
      "--ranked": "like --stats, but grouped and ranked as JSON too",
    },
    examples: {
      "holdfast history backup": "check whether the backup ran and succeeded",
      "holdfast history deploy/prod --at 02:30": "find out who held deploy/prod last night",
      "holdfast history deploy/ --since 7d --stats": "summarize a week of deploys",
      "holdfast history --since 1h --stats": "find the bottleneck",
    },
    load: async () => (await import("./history.ts")).history,
  },
  "watch [prefix]": {
    summary: "stream changes to locks and semaphores, one per line",
    details: [
      "Each change is delivered exactly once and in order, even across node failures. With -o json or ndjson, each line is a JSON",
      "object whose `revision` can be passed to --since. A node retains its latest 25,000 changes; if requested changes are no",
      "longer available, a warning is printed to stderr.",
    ],
    operands: { prefix: "watch only locks and semaphores whose names start with this prefix" },
    options: {
      "--since <revision>": [
        "start after this revision; 0 replays all retained changes (default: now)",
        integerRange(0, Number.MAX_SAFE_INTEGER),
      ],
    },
    examples: {
      "holdfast watch deploy/": "follow the holders and waiters of the locks under deploy/",
      "holdfast watch -o ndjson >> audit.ndjson": "write an audit log",
    },
    load: async () => (await import("./watch.ts")).watch,
  },
  "check <sequencer...>": {
    summary: "validate sequencers, which name a hold: exit 0 if all are current, 1 if not",
    details: [
      "For scripts that receive a holder's sequencer ($HOLDFAST_SEQUENCER). Treat any status other than `current` as invalid. The",
      "hold may end before the response arrives, so where possible, also check fencing tokens at the protected resource.",
    ],
    operands: { sequencer: "up to 64 sequencers, from acquire or $HOLDFAST_SEQUENCER" },
    examples: {
      'holdfast check "$HOLDFAST_SEQUENCER" && ./write-the-report': "run only if the lock is still held",
    },
    load: async () => (await import("./resources.ts")).check,
  },
  "revoke <name>": {
    summary: "force-unlock one lock, now or after a grace period",
    details: [
      "The holder keeps its other locks and is notified on its next renewal. `holdfast run` and the Holdfast client libraries stop",
      "before the deadline, and the lock then becomes available. Without --in, the hold ends immediately, but the lock is not",
      "granted again until the holder has been notified, or one lock-delay after its lease has expired. With --holder-is-gone, it",
      "becomes available after its lock-delay. If the holder is in fact alive, two clients run concurrently until it is notified, and",
      "only fencing tokens protect their writes. --holder-is-gone also ends the hand-back of a hold that has already ended, for",
      "example in a restore. It applies to one hold, and never shortens --at-least.",
    ],
    operands: { name: "lock or semaphore name" },
    options: {
      "--reason <text>": ["reason shown to the holder", required],
      "--in <duration>": "grace period for the holder (default: none)",
      "--claim <id>": "the claim to revoke, if there are several holders",
      "--fence <number>": [
        "the fencing token of the hold or hand-back; a retry then cannot affect the next holder",
        integerRange(0, Number.MAX_SAFE_INTEGER),
      ],
      "--holder-is-gone": "assert that the holder is dead, and do not wait for its lease to expire",
    },
    examples: {
      "holdfast revoke deploy/prod --in 5m --reason 'hotfix first'": "give the holder five minutes to finish",
      "holdfast revoke deploy/prod --fence 1882642449432578 --reason 'on vacation' --holder-is-gone":
        "lift an abandoned deploy freeze",
    },
    load: async () => (await import("./revoke.ts")).revoke,
  },
};

export const agentCommands: CommandTable = {
  mcp: {
    summary: "run an MCP server that lets coding agents lock files and tasks",
    details: [
      "Speaks the Model Context Protocol on stdin and stdout. Agents lock a file, directory or task before changing it, and can",
      "see who holds a lock. An agent's locks are released when its client exits. With --hook, each file is locked automatically",
      "before it is edited. See docs/guides/coding-agents.md for how to set up both.",
    ],
    options: {
      "--hook [pre-commit]": [
        "run as an agent's pre-tool hook and block edits to files locked by others; with pre-commit, run as a git hook and block commits of those files",
        (option) => option.choices(["pre-commit"]),
      ],
      "--root <dir>": ["a directory inside the repository (default: the working directory)", nonEmpty],
      "--prefix <name>": [
        "lock name prefix for the repository; must be the same for all agents (default: the repository's remote URL)",
        nonEmpty,
      ],
      "--label <text>":
        "identifies this agent to other clients (default: MCP client name, user, host and pid)",
      "--ttl <duration>":
        "session TTL: how long locks outlive a crash (default: the cluster setting, normally 15s; 10m with --hook)",
      "--max-hold <duration>": "end each hold after this long, in case the agent forgets to unlock",
    },
    examples: {
      "holdfast mcp --endpoint http://10.0.3.7:7400": "the command to configure in an MCP client",
      "claude mcp add holdfast -- holdfast mcp": "register the server with Claude Code",
      "holdfast mcp --hook pre-commit || exit":
        "in .git/hooks/pre-commit: block commits of files locked by others",
    },
    load: async () => async (invocation: Online<McpCommandOptions>) => {
      // The hook runs before every edit while the agent waits, so load only what it needs.
      if (invocation.options.hook !== undefined) return (await import("./mcp-hook.ts")).hook(invocation);
      return (await import("./mcp.ts")).mcp(invocation);
    },
  },
};

export const semaphoreCommands: CommandTable = {
  semaphore: {
    summary: "create, resize and inspect semaphores",
    examples: {
      "holdfast semaphore set gpu --capacity 4": "create a semaphore with four permits",
      "holdfast run gpu --permits 1 -- ./train": "run a command with one permit",
    },
  },
  "semaphore set <name>": {
    summary: "create a semaphore or change its capacity",
    details: [
      "The semaphore exists until it is deleted. Added permits are granted to waiters immediately. Lowering the capacity never",
      "revokes held permits, but rejects waiters that need more than the new capacity. Capacity 0 therefore fails",
      "every waiter and every new request, even with --wait: a run exits with 64.",
    ],
    operands: { name: "semaphore name, such as gpu or db/connections" },
    options: { "--capacity <permits>": ["total number of permits", integerRange(0, 1000000000), required] },
    examples: {
      "holdfast semaphore set db/connections --capacity 20": "create or resize a semaphore",
      "holdfast semaphore set db/connections --capacity 0":
        "reject all waiters and new requests; holders keep their permits",
    },
    load: async () => (await import("./resources.ts")).setSemaphore,
  },
  "semaphore show <name>": {
    summary: "show a semaphore's capacity, holders and waiters",
    operands: { name: "semaphore name" },
    examples: { "holdfast semaphore show gpu": "inspect gpu" },
    load: async () => (await import("./resources.ts")).showSemaphore,
  },
  "semaphore ls [prefix]": {
    summary: "list semaphores",
    operands: { prefix: "list only names that start with this prefix" },
    options: { ...page },
    examples: { "holdfast semaphore ls db/": "list the semaphores under db/" },
    load: async () => (await import("./resources.ts")).listSemaphores,
  },
  "semaphore delete <name>": {
    summary: "delete a semaphore that has no holders or waiters",
    operands: { name: "semaphore name" },
    examples: { "holdfast semaphore delete gpu": "delete gpu" },
    load: async () => (await import("./resources.ts")).deleteSemaphore,
  },
};

export const sessionCommands: CommandTable = {
  session: {
    summary: "open, list, close and kill sessions (leases)",
    examples: {
      "export HOLDFAST_SESSION=$(holdfast session create --ttl 10m -o json | jq -r .sessionId)":
        "open a session and export its ID",
      "holdfast session ls": "list live sessions",
    },
  },
  "session create": {
    summary: "open a session and print its ID",
    details: [
      "The ID is a secret: anyone who knows it can release the session's locks. The session is not renewed automatically;",
      "to renew it, repeat the command with the same --id and options.",
    ],
    options: {
      "--ttl <duration>": "how long the session lives without a renewal (required)",
      "--lock-delay <duration>":
        "how long the session's locks stay unavailable if it expires (default: the cluster setting, normally 5s)",
      "--label <text>": "human-readable label, shown to other clients",
      "--id <id>": "session ID: 16 to 64 letters, digits and .-_~ (default: random)",
    },
    examples: {
      "holdfast session create --ttl 1m --label deploy@ci": "open a session for a job",
      "holdfast session create --id $ID --ttl 1m": "renew a session that was created with these options",
    },
    load: async () => (await import("./sessions.ts")).create,
  },
  "session ls": {
    summary: "list live sessions and their refs",
    options: { ...page },
    examples: { "holdfast session ls": "list all live sessions" },
    load: async () => (await import("./sessions.ts")).list,
  },
  "session show [session]": {
    summary: "show a session and its claims",
    operands: { session: "session ID or ref (env: HOLDFAST_SESSION)" },
    examples: { "holdfast session show 3f9a0c11d2e4b765": "inspect a session by its ref" },
    load: async () => (await import("./sessions.ts")).show,
  },
  "session close [session]": {
    summary: "close a session and release its locks immediately",
    operands: { session: "session ID (env: HOLDFAST_SESSION)" },
    examples: { "holdfast session close $ID": "close a session" },
    load: async () => (await import("./sessions.ts")).close,
  },
  "session kill [ref]": {
    summary: "force-close another client's session, or all sessions of an access token",
    details: [
      "The session's locks are granted to others one lock-delay after its lease expires, so that the holder has time to stop its",
      "work. Check with the owner first; `session show REF` shows who it is. If you know that the holder is dead, --holder-is-gone",
      "makes its locks available after their lock-delay; this also works up to an hour after a kill without the flag. If the holder is",
      "in fact alive, two clients run concurrently until it is notified, and only fencing tokens protect their writes.",
    ],
    operands: { ref: "session ref: 16 hex digits, as printed by `show` and `session ls`" },
    options: {
      "--reason <text>": ["reason shown to the session's owner", required],
      "--of-token <name>": [
        "kill all sessions of this access token (even a deleted one) instead of one session",
        nonEmpty,
      ],
      "--holder-is-gone": "assert that the holder is dead, and do not wait for its TTL to expire",
    },
    examples: {
      "holdfast session kill 3f9a0c11d2e4b765 --reason 'hung since noon'": "kill a hung session",
      "holdfast session kill 3f9a0c11d2e4b765 --reason 'its job was cancelled' --holder-is-gone":
        "free the locks of a dead job",
      "holdfast session kill --of-token ci --reason 'secret leaked'":
        "end an access token's sessions after `token delete` or `--new-secret`",
    },
    load: async () => (await import("./sessions.ts")).kill,
  },
};
