/**
 * The name, type, labels and help text of every metric. Only metrics in this table are exported. A test
 * compares the names with `docs/reference/metrics.md`.
 */
import { memberProblemCodes } from "../../base/member-problems.ts";

export interface MetricEntry {
  readonly kind: "counter" | "gauge" | "histogram" | "summary";
  /** The Prometheus `HELP` string. */
  readonly help: string;
  readonly labels?: readonly string[];
  readonly buckets?: readonly number[];
}

/** The prefix of all metric names. */
export const metricPrefix = "holdfast_";

/** Buckets from 0.1 ms to 10 s. */
const seconds = [0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];
/** Buckets from 10 ms to 10 minutes, for work that scales with the size of the state. */
const longSeconds = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600];
/** Buckets from 1 ms to one day of cluster time, for claim wait and hold times. */
const claimSeconds = [0.001, 0.005, 0.02, 0.1, 0.5, 1, 2, 5, 15, 60, 300, 1_800, 7_200, 86_400];
const counts = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000];

const counter = (help: string, ...labels: string[]): MetricEntry => ({ kind: "counter", help, labels });
const gauge = (help: string, ...labels: string[]): MetricEntry => ({ kind: "gauge", help, labels });
const histogram = (help: string, buckets: readonly number[], ...labels: string[]): MetricEntry => {
  return { kind: "histogram", help, labels, buckets };
};

/** All metrics, keyed by unprefixed name, in the order of `docs/reference/metrics.md`. */
export const metricCatalog = {
  build_info: gauge("always 1, labeled with the Holdfast and Node.js versions", "version", "node"),
  start_time_seconds: gauge("process start time, in Unix seconds"),
  cpu_seconds_total: counter("CPU time used by the process", "mode"),
  resident_memory_bytes: gauge("resident memory of the process"),
  heap_used_bytes: gauge("JavaScript heap memory in use"),
  gc_seconds_total: counter("time spent in garbage collection pauses", "kind"),
  event_loop_delay_seconds: {
    kind: "summary",
    help: "event loop delay over at least the last 30 seconds: median, 99th percentile and maximum",
    labels: ["quantile"],
  },
  late_ticks_total: counter(
    "ticks that ran more than five tick intervals late because the process was stalled",
  ),
  leader_busy_ratio: gauge(
    "leader only: median share of time in which the event loop worked or the cgroup was throttled, over the last 10 seconds",
  ),
  leader_requests_per_second: gauge(
    "leader only: requests served or rejected in any protocol, over the last 10 seconds; includes each operation of a batch",
  ),
  leader_top_token_ratio: gauge(
    "leader only: one access token's share of those requests; absent unless it sent more than half, and at least 50 per second",
    "token",
  ),
  tls_start_timestamp_seconds: gauge(
    "start of the validity period of each of this node's certificates, in Unix seconds",
    "certificate",
  ),
  tls_expiry_timestamp_seconds: gauge(
    "expiry time of each of this node's certificates, in Unix seconds",
    "certificate",
  ),

  raft_term: gauge("current Raft term of this node"),
  raft_is_leader: gauge("1 if this node is the leader"),
  raft_is_serving: gauge("1 if this node is the leader and is serving requests"),
  raft_has_leader: gauge("1 if this node knows of a leader"),
  raft_role_changes_total: counter("Raft role transitions of this node, by new role", "role"),
  raft_campaigns_total: counter(
    "election campaigns started by this node, by phase and reason",
    "phase",
    "reason",
  ),
  raft_leaders_lost_total: counter("number of times this node detected that the leader's process had exited"),
  raft_leaders_suspected_total: counter(
    "number of times this node suspected a leader failure from missed heartbeats, before the election timeout",
  ),
  raft_truncations_total: counter(
    "number of times conflicting log entries from an earlier leader were truncated",
  ),
  raft_transfers_total: counter("leadership transfers, by result", "result"),
  raft_configuration_index: gauge(
    "log index of the latest configuration; advances with each step of a membership change",
  ),
  raft_changing_members: gauge("1 if a membership change is in progress"),
  raft_members: gauge(
    "members in the latest configuration, by part: `voter`, `leaving` (being removed) or `learner`",
    "part",
  ),
  member_problem: gauge(
    `1 while this node has the problem: ${memberProblemCodes.map((code) => `\`${code}\``).join(", ")}`,
    "problem",
  ),
  member_rank: gauge("this node's fitness to lead: 0 without problems, and higher for worse ones"),
  issuer_up: gauge("0 if this node's last fetch of the JWT issuer's keys failed, otherwise 1", "issuer"),
  raft_joiners: gauge("nodes that are connected to this node and waiting to join"),
  raft_last_index: gauge("index of the last log entry"),
  raft_commit_index: gauge("index of the last entry known to be committed"),
  raft_applied_index: gauge("index of the last applied entry (the current revision)"),
  raft_log_bytes: gauge("size of the retained log entries"),
  raft_quiet_seconds: gauge(
    "time since the last contact with the leader or, on the leader, with a quorum; absent before the first contact",
  ),
  raft_peer_up: gauge(
    "1 if the member is reachable; 0 if it is disconnected or has been silent for five seconds",
    "member",
  ),
  raft_peer_match_index: gauge(
    "leader only: index of the last entry known to be replicated to the member",
    "member",
  ),
  raft_peer_lag_entries: gauge("leader only: number of entries by which the member lags behind", "member"),
  raft_peer_inflight_appends: gauge(
    "leader only: non-empty appends that the member has not yet acknowledged",
    "member",
  ),
  raft_peer_inflight_bytes: gauge(
    "leader only: size of the commands in appends that the member has not yet acknowledged",
    "member",
  ),
  raft_peer_round_trip_seconds: gauge(
    "leader only: smoothed heartbeat round-trip time to the member; includes the network and both processes, but no disk I/O",
    "member",
  ),
  raft_peer_contact_seconds: gauge("time since the last message from the member", "member"),
  raft_proposals_total: counter(
    "client commands submitted to this node, by result; excludes renewals",
    "result",
  ),
  raft_proposal_seconds: histogram(
    "latency of client commands; for result `applied`, includes the log append, quorum replication and disk sync",
    seconds,
    "result",
  ),
  raft_reads_total: counter("linearizable client reads submitted to this node, by result", "result"),
  raft_read_seconds: histogram(
    "latency of linearizable reads; for result `confirmed`, includes a round trip to a quorum",
    seconds,
    "result",
  ),

  storage_write_seconds: histogram("latency of one durable write, from submission through fsync", seconds),
  storage_write_entries: histogram("log entries per durable write", counts),

  state_disagreements_total: counter(
    "state hashes from other members that differ from this node's; any nonzero value indicates faulty memory or a faulty build",
  ),

  snapshots_total: counter("snapshots of this node's state, by result", "result"),
  snapshot_seconds: histogram("time to create a snapshot", longSeconds),
  snapshot_bytes: gauge("size of the latest snapshot created by this node"),
  snapshot_index: gauge("index of the last entry in the latest snapshot; 0 if there is none"),
  last_backup_timestamp_seconds: gauge(
    "when the CLI last stored a backup from this node, or another client downloaded one, in Unix seconds; 0 if none since the node started",
  ),
  snapshot_fetches_total: counter("snapshots fetched from another member, by result", "result"),
  snapshot_installs_total: counter("snapshots from another member that replaced this node's state"),

  sessions: gauge("live sessions in this node's applied state"),
  claims: gauge("held and waiting claims, by state", "state"),
  oldest_hold_seconds: gauge("age of the oldest hold; 0 if there is none"),
  longest_wait_seconds: gauge("age of the oldest waiting claim that is not a standby; 0 if there is none"),
  resources: gauge("locks and semaphores in use", "kind"),
  notes: gauge("number of lock notes"),
  note_bytes: gauge("approximate memory used by all notes"),
  note_bytes_max: gauge(
    "memory budget for notes while this node is the leader; a single access token may use half of it",
  ),
  memory_budget_bytes: gauge(
    "memory for this node and its snapshot process, labeled with what limits the state",
    "source",
  ),
  state_bytes: gauge("estimated memory of the state, by kind of record", "kind"),
  state_used_bytes: gauge("estimated memory of the state that counts against its budget"),
  state_used_bytes_max: gauge("memory budget for the state while this node is the leader"),
  state_consumer_bytes: gauge(
    "estimated memory of the five largest consumers: access tokens, `(redis)` or `(no-token)`",
    "consumer",
  ),
  metadata_characters: gauge("total length of all labels, owners and metadata"),
  metadata_characters_max: gauge("limit on that length while this node is the leader"),
  remembered_claims: gauge("ended claims that count toward the setting `rememberedClaims`"),
  jobs: gauge("monitored jobs, by state", "state"),
  job_overdue: gauge("1 if the job has had no success for longer than it may", "lock"),
  job_failures: gauge("unsuccessful runs of the job since its last success", "lock"),
  job_running: gauge("1 while an attempt of the job is in progress", "lock"),
  job_last_success_timestamp_seconds: gauge("end of the job's last successful run, in Unix seconds", "lock"),
  job_last_duration_seconds: gauge("duration of the job's last run", "lock"),
  cluster_time_seconds: gauge("the state machine's clock; does not advance while there is no leader"),
  sessions_opened_total: counter("sessions opened"),
  sessions_ended_total: counter("sessions ended, by reason", "reason"),
  claims_granted_total: counter("claims granted, by mode; `permits` means a semaphore", "mode"),
  claim_wait_seconds: histogram(
    "cluster time from acquire to grant; 0 for claims that did not wait",
    claimSeconds,
  ),
  claim_hold_seconds: histogram("cluster time from grant to the end of the hold", claimSeconds),
  holds_ended_total: counter("holds ended, by reason", "reason"),
  waits_ended_total: counter(
    "claims that ended without a grant, by reason; `refused` means rejected without queuing",
    "reason",
  ),

  client_connections: gauge("open client connections, across all protocols"),
  client_connections_max: gauge("maximum number of client connections; further connections are rejected"),
  watchers: gauge("pending long-poll requests for changes; a node accepts at most 1,000"),
  http_requests_total: counter(
    "completed HTTP requests, by route and status; route `none` means that no route matched",
    "route",
    "status",
  ),
  http_request_seconds_total: counter(
    "total time from request to response, including long-poll waits",
    "route",
  ),
  limit_rejections_total: counter(
    "rejections in any protocol, by the limit in docs/reference/limits.md; absent until the first",
    "code",
    "limit",
  ),
  http_problems_total: counter(
    "error responses, by the error code in docs/reference/errors.md; includes errors inside batch responses",
    "code",
  ),
} satisfies Readonly<Record<string, MetricEntry>>;

export type MetricName = keyof typeof metricCatalog;
