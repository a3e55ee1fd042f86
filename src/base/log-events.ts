/**
 * Every event that a node logs, with its description. The names are stable, because operators search for
 * them. The descriptions are listed in the manual. A JSON log line with no text of its own uses the
 * description as its `message`.
 */
export const logEvents = {
  listening: "The node is accepting connections.",
  peers: "The connections to other members changed.",
  founded: "The cluster was bootstrapped.",
  joined: "The node joined an existing cluster.",
  restored: "The state was restored from a backup.",
  memory: "The memory budget at startup, its `source`, and what the state uses of it after the replay.",
  reloaded: "Certificates and security settings were reloaded.",
  "reload-failed": "The cluster file could not be reloaded.",
  "restart-needed": "A changed setting takes effect only after a restart.",
  warning: "The configuration is valid but may contain a mistake.",
  "stop-waiting":
    "`GET /stopz` reported that the quorum needs this node. `unready` lists the voters to repair or remove.",
  stopping: "The node is shutting down.",
  "handed-over": "Leadership was transferred before shutdown.",
  "no-hand-over": "Leadership could not be transferred before shutdown.",
  stopped: "The node has shut down.",
  leaving: "The node was removed from the cluster.",
  failed: "The node could not start or continue. See `exitCode`.",
  internal: "A request failed because of a bug.",

  role: "The node's Raft role or leader changed. `withoutLeaderMs` is the time without a leader.",
  campaign: "The node started an election. `quietMs` is the time since the leader's last message.",
  "leader-lost": "The leader's process has exited.",
  "leader-silent": "The leader has missed several heartbeats.",
  transfer: "A leadership transfer started, sent TimeoutNow to its target, or was aborted.",
  "no-leader": "The node has had no leader for five seconds.",
  "leader-unfit": "The leader transfers leadership to a member that is fitter to lead.",
  "leader-slow": "Follows `leader-unfit` if the leader's disk is slow or stalled.",
  "member-unreachable": "A member has been unreachable for five seconds.",
  "member-reachable": "A member is reachable again.",
  "member-unhealthy": "A member, possibly this one, has reported a `problem` for five seconds.",
  "member-healthy": "A member no longer reports that `problem`.",
  configuration: "The membership changed.",
  version: "The cluster version was raised.",
  "fence-floor-deferred":
    "A new leader grants without raising the fencing token counter, because no quorum agrees on the time.",
  "fence-floor-raised": "Follows `fence-floor-deferred` once the clocks agree.",
  truncate: "Uncommitted entries from an earlier leader were discarded.",
  disagreement: "Members computed different state hashes.",

  "snapshot-begun": "A snapshot was started.",
  "snapshot-made": "A snapshot was completed.",
  "snapshot-dropped": "A snapshot failed and will be retried.",
  "snapshot-damaged": "A snapshot is unreadable.",
  "reads-whole-log": "The node is reading its entire log at startup.",
  compact: "The log was compacted.",
  offer: "A lagging member was offered a snapshot.",
  "fetch-begun": "A snapshot transfer from another member started.",
  "fetch-done": "A snapshot transfer completed.",
  "fetch-dropped": "A snapshot transfer failed and will be retried.",
  install: "A snapshot from another member was installed.",
  "history-error":
    "The history could not be read or written. Locking is unaffected. Logged at most once a minute.",

  late: "The process stalled because of garbage collection (`gc`), CPU-bound work (`cpu`), or an overloaded or paused host (`not-run`).",
  "log-dropped": "Log lines were dropped because stderr was not read. `leftOut` counts them.",
  "slow-disk": "An fsync took longer than half an election timeout.",

  "session-expired": "A session expired while it had claims.",
  "session-killed": "An operator killed a session.",
  "limit-reached": "A quota or a load limit rejected a request. Logged once a minute for each limit.",
  "holder-gone": "An operator killed a session or ended a hand-back with `--holder-is-gone`.",
  "max-hold": "A hold reached its maximum duration.",
  revoked: "An operator revoked a claim.",
  "lease-over": "A Redis key expired.",
  "redis-refused": "A Redis client sent an unsupported command.",
  "redis-cut": "A Redis connection could not be proxied to the leader.",
  audit: "An operator made a request, or a request was denied.",

  "tls-renewed": "New certificates were loaded.",
  "tls-kept": "The new certificate files are unusable, so the previous ones stay in use.",
  "tls-chain": "The node has started with a certificate chain that the other members will reject.",
  "tls-names": "A certificate does not cover all of the node's host names.",
  "tls-ends": "A certificate expires soon.",
  "issuer-keys": "A JWT issuer's signing keys were loaded.",
  "issuer-failed": "A JWT issuer's signing keys could not be fetched or cached.",
} as const;

export type LogEventName = keyof typeof logEvents;
