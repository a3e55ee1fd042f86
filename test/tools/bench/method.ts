/** The Method section of docs/reference/benchmarks.md. Must be kept in step with the workloads and drivers. */
import { installCommand } from "./peers/systems.ts";

export const method = `## Method

To repeat the comparison on Debian 12, which takes about 15 minutes and needs an otherwise idle machine:

\`\`\`sh
${installCommand(["etcd", "ZooKeeper", "Redis"])} iproute2
npm run bench -- --beside etcd --beside ZooKeeper --beside Redis --clients 1,64 --window 3 --reps 10
\`\`\`

The benchmark starts its own servers with temporary directories, so the services that these packages install can be stopped. Its drivers
are in \`test/tools/bench/peers\`. A command above that shows \`NAME=…\` used an external driver instead. The built-in drivers do not cover
failover with thousands of clients.

**Compare figures only within one run.** Absolute figures drift by about 25% between runs on the same machine, so Holdfast and the other
systems are measured in alternating, back-to-back windows. Each figure is the median over its windows, and each ratio the median
over pairs of adjacent windows, so it can differ from the quotient of two cells. The other systems run each workload once per round, with
one client per caller, so the rows for a shared client are compared with those same windows.

Each window follows a 2 s warm-up. Every change is synced to disk before the response is sent, on a quorum for the replicated systems. Two
concurrent holders of a lock fail the benchmark, as does a Holdfast fencing token that does not increase.

- **Acquire-release cycles:** each client has its own lock and sends its next request as soon as it receives the previous response.
  Holdfast's HTTP rows use a minimal client connected to the leader. The etcd and ZooKeeper clients are given all three nodes, so
  most of their requests take an extra hop through a follower. Redis uses a minimal client with \`SET NX PX\` and a release script.
- **Hand-offs and permits:** all clients contend for the same lock, or for one of five permits. Each holder releases immediately. Holdfast
  uses its TypeScript library. etcd's client has no semaphore. Redis waiters poll about every 10 ms and are not served in order, so a
  client often reacquires what it just released.
- **Memory and idle CPU:** every cluster first warms up with 16 clients. Holdfast gets a new cluster for each client count, and the other
  systems keep theirs, with its history. Idle CPU is measured for all systems at once, after the windows of the first client count.

### Failover method

Each system has 16 clients of its own library: Holdfast's TypeScript library, etcd's Go client, or Curator. Each client knows all three
nodes, has a 15 s session, and acquires and releases its own lock in a closed loop. Rounds alternate between the systems.

- An acquire times out after 250 ms and is retried 10 ms later under a new lock name, so a client never waits behind its own abandoned
  attempt. A release is retried until it succeeds or the library gives up.
- Curator's timeout does not cover a request in flight, which blocks until the ZooKeeper client gives up on its connection. ZooKeeper's
  figures depend on that session timeout and on \`syncLimit\` (10 s in the sample configuration). It gets at most 3 rounds per fault.
- A round ends when every client has had three grants after the fault, or after 30 s. The failed node then rejoins, and the next round
  starts with new clients.
- Holdfast gets a new cluster for each round, so its figures are for a first failure. For a few minutes after a leader change, it waits up
  to the election timeout before it replaces another silent leader.
- Each node runs in its own network namespace, attached to a private bridge. To cut off the leader, the benchmark detaches it from the
  bridge, which silently drops its packets to and from members and clients. Without namespaces, that fault is skipped and the nodes use loopback.

### Other runs

\`\`\`sh
# Holdfast only, quick run: a few minutes, prints tables at the end
npm run bench -- --quick
# Holdfast only, full run: about 15 minutes
npm run bench
# list the workloads and the protocol for comparing another system
npm run bench -- --help
\`\`\`

See [Sizing](../operations/sizing.md) for memory, disk and CPU usage.`;
