# yaml-language-server: $schema=docs/cluster.schema.json
# A three-node cluster on a single host.
# Every node uses this same file. Start each one with its own ID and data directory:
#
#   holdfast init   --config cluster.example.yaml --id n1 --data data/n1      (first start only)
#   holdfast server --config cluster.example.yaml --id n1 --data data/n1      (every start)
#
# `holdfast config check FILE` validates a file and reports each error with its location.
# Every key except `members` and `security.issuers` can also be set by an environment variable, such as HOLDFAST_TIMING_TICK_MS=20.

clusterName: example

# The initial members. All of them must be running to bootstrap the cluster; after that, a quorum is enough.
# Change the membership with `holdfast cluster add`, `replace` and `remove`.
# On a joining node, list the node itself and some running members.
members:
  - id: n1
    peer: 127.0.0.1:7410 # address that the other members connect to
    http: 127.0.0.1:7400 # address that clients connect to
  - { id: n2, peer: 127.0.0.1:7411, http: 127.0.0.1:7401 }
  - { id: n3, peer: 127.0.0.1:7412, http: 127.0.0.1:7402 }

# Everything below is optional, and the values shown are the defaults. All durations are in whole milliseconds.

timing:
  tickMs: 50 # heartbeatMs and electionTimeoutMs must be multiples of this
  heartbeatMs: 100
  electionTimeoutMs: 750 # must exceed twice heartbeatMs; a failover takes at most about twice this value
  # earlySuspicion: true # replace a leader after three missed heartbeats; off by default if you change electionTimeoutMs

# Replicated settings. They are read from the first leader's file at bootstrap, and then apply to every node.
settings:
  defaultTtlMs: 15000 # a session expires this long after its last renewal
  ttlMsMax: 1814400000
  lockDelayMs: 5000 # a lock stays unavailable this long after its holder's session expires
  lockDelayMsMax: 60000
  waitMsMax: 86400000
  disconnectGraceMs: 10000
  sessions: 200000
  claims: 2000000
  claimsPerSession: 10000
  waitersPerName: 10000
  semaphores: 100000
  rememberedClaims: 500000
  rememberedClaimsPerSession: 1024
  tombstones: 10000
  tombstoneMs: 3600000
  metadataBytes: 4096
  sweepBudget: 2000

# Per-node limits.
node:
  bodyBytes: 65536
  batchBytes: 1048576
  connections: 10000
  jobs: 1000 # monitored jobs
  redirectedClients: 250 # WebSocket clients that a follower redirects per 10 s; 0 proxies every request
  logBytes: 1073741824 # writes are rejected once the log reaches this size
  snapshotEveryBytes: 33554432 # log growth that triggers a snapshot, and compaction up to the previous one
  historyBytes: 268435456 # disk space for `holdfast history`; 0 disables it
  memoryBytes: 0 # including the snapshot process; 0 is the cgroup's limit or the host's memory

# Addresses to bind, if they differ from this node's entry in `members` (for example, behind a port mapping).
# listen: { http: 127.0.0.1:7400, peer: 127.0.0.1:7410 }

# `holdfast cert --config FILE` creates certificates and an admin token. Then set `security: { tls: tls }`
# to enable TLS on both ports and require an access token from clients (docs/operations/security.md).
# Without TLS, addresses that other hosts can reach are rejected unless you set `open: true`.
# `hosts` lists additional host names at which clients reach this node, such as a proxy's:
# "locks.example, locks.internal". Requests for any other host name are rejected, to prevent DNS rebinding.
# security: { open: false, hosts: "" }
