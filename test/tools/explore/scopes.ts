/**
 * The inputs of `npm run explore`: scopes in which no invariant may be violated, and seeded Raft bugs that
 * the explorer must find. See `scope.ts` for the scope syntax.
 */
import type { Mutant } from "../sim/mutants.ts";

/** The third member has a conflicting log, and needs a snapshot. */
const lagging = "logs=1.2.2/1.2.2/1.1.1.1.1 compacted=2";
/** A three-member cluster shrinks to two members or one. */
const change = "led changes=1 wishes=n1+n2,n2+n3,n2";
/** Two members and one joining node. */
const join = "members=2 joiners=1 led changes=1 heartbeats=1 wishes=n1+n2+n3,n1+n3,n2+n3";

/** The default scopes, which take a few minutes together. */
export const defaultScopes: readonly string[] = [
  "timeouts=2 proposals=1",
  "timeouts=1 proposals=1 heartbeats=1 crashes=1",
  "timeouts=2 crashes=1 slow=0",
  "timeouts=3 slow=0",
  // IDs break the tie between pre-candidates only without symmetry.
  "timeouts=2 losses=1 slow=0 symmetry=0",
  "ties timeouts=1 slow=0 logs=1/1.1/1.1",
  "ties led hints=1 slow=0",
  "ties led changes=1 slow=0 wishes=n2+n3",
  "ties logs=1/1/1.1",
  "timeouts=2 batches=2 slow=0",
  "timeouts=2 overtakes=2 slow=0",
  "timeouts=1 proposals=1 heartbeats=2 losses=2 slow=0",
  "led timeouts=1 reads=2 proposals=1 slow=0",
  "led timeouts=1 transfers=1",
  "led timeouts=1 hints=2 slow=0",
  `${lagging} timeouts=2 crashes=1 slow=0`,
  `${lagging} timeouts=1 snapshots=1 proposals=1 heartbeats=1 slow=0`,
  `${change} timeouts=1 slow=0`,
  `${change} crashes=1 transfers=1 slow=0`,
  `${join} timeouts=1 slow=0`,
];

/** The scopes for `npm run explore -- --nightly`. */
export const nightlyScopes: readonly string[] = [
  "timeouts=2 proposals=1 heartbeats=1 crashes=1 slow=0",
  "timeouts=2 proposals=1 reads=1 slow=0",
  "led timeouts=1 hints=2 slow=1",
  `${lagging} timeouts=2 batches=1 slow=1`,
  `${change} timeouts=1`,
  `${change} timeouts=1 crashes=1`,
  `${change} timeouts=1 transfers=1 slow=0`,
  `${change} timeouts=1 hints=1 slow=0`,
  `${change} timeouts=1 reads=1 slow=0`,
  `${change} timeouts=1 batches=2 slow=0`,
  `${change} timeouts=1 overtakes=2 slow=0`,
  `${change} timeouts=1 snapshots=2 slow=0`,
  `${join} timeouts=1 crashes=1 slow=0`,
  `${join} snapshots=2 proposals=1 slow=0`,
  "members=2 joiners=2 led changes=1 timeouts=1 heartbeats=1 slow=0 wishes=n1+n2+n3+n4,n3+n4,n2+n3",
];

/** A bug that is seeded into a copy of the core, and a scope that exposes it. */
export interface SeededRaftBug extends Pick<Mutant, "name" | "file" | "changes" | "also"> {
  readonly scope: string;
  /** The bug breaks liveness but no safety invariant. */
  readonly isStuck?: true;
}

export const seededRaftBugs: readonly SeededRaftBug[] = [
  {
    name: "votes twice",
    file: "src/core/raft/election.ts",
    changes: [
      ['if (state.votedFor !== undefined && state.votedFor !== from) return "voted for another";', ""],
    ],
    scope: "timeouts=2",
  },
  {
    name: "sends a vote before persisting it",
    file: "src/core/raft/state.ts",
    changes: [
      [
        "return isHardStateDurable(state) && promisedIndex",
        'return (message.kind === "vote-response" || isHardStateDurable(state)) && promisedIndex',
      ],
    ],
    scope: "timeouts=1",
  },
  {
    name: "commits an entry of an older term by counting",
    file: "src/core/raft/commit.ts",
    changes: [[" || termAt(state.log, reached) !== state.currentTerm", ""]],
    scope: "logs=1.2/1/1.3 timeouts=2",
  },
  {
    name: "truncates without a conflict",
    file: "src/core/raft/append.ts",
    changes: [
      [
        "if (existingTerm === entry.term)",
        "if (existingTerm === entry.term && entry.index <= state.commitIndex)",
      ],
    ],
    scope: "timeouts=1 proposals=1 heartbeats=1 overtakes=1",
  },
  {
    name: "votes for a candidate with an older log",
    file: "src/core/raft/election.ts",
    changes: [['return "its log is older";\n  return undefined;', "return undefined;\n  return undefined;"]],
    scope: "timeouts=2",
  },
  {
    name: "changes its term on a pre-vote request",
    file: "src/core/raft/election.ts",
    changes: [
      [
        "const reason = preVoteRejectionOf(state, from, request);",
        `if (request.nextTerm > state.currentTerm) becomeFollower(state, request.nextTerm, undefined, "");
         const reason = preVoteRejectionOf(state, from, request);`,
      ],
    ],
    scope: "timeouts=1",
  },
  {
    name: "a follower acknowledges entries before persisting them",
    file: "src/core/raft/state.ts",
    changes: [[" && promisedIndex(message) <= state.durableIndex", ""]],
    scope: "timeouts=1",
  },
  {
    name: "a leader counts itself before persisting the entries",
    file: "src/core/raft/commit.ts",
    changes: [["Math.max(own.matchIndex, state.durableIndex)", "lastIndex(state.log)"]],
    scope: "timeouts=1 proposals=1",
  },
  {
    name: "an acknowledgment from an older term raises matchIndex",
    file: "src/core/raft/raft.ts",
    changes: [
      [
        `if (maybeAdoptTerm(state, message.term) || message.term < state.currentTerm) return;
      return handleAppendResponse`,
        `if (maybeAdoptTerm(state, message.term)) return;
      return handleAppendResponse`,
      ],
    ],
    scope: "led timeouts=1 proposals=1 crashes=1",
  },
  {
    name: "counts a vote of an older term",
    file: "src/core/raft/election.ts",
    changes: [
      ['state.role !== "candidate" || response.term !== state.currentTerm', 'state.role !== "candidate"'],
    ],
    scope: "timeouts=3",
  },
  {
    name: "a late response lowers matchIndex",
    file: "src/core/raft/replication.ts",
    changes: [["if (matchIndex > progress.matchIndex) progress", "progress"]],
    scope: "timeouts=1 proposals=1 heartbeats=1 overtakes=1",
  },
  {
    name: "a heartbeat commits more than the follower is known to hold",
    file: "src/core/raft/replication.ts",
    changes: [["leaderCommit: Math.min(matchIndex, state.commitIndex)", "leaderCommit: state.commitIndex"]],
    scope: "logs=1.1/1/1.1.1 timeouts=2 heartbeats=1",
  },
  {
    name: "treats a replacement entry as durable when the truncated entry's write completes",
    file: "src/core/raft/durability.ts",
    changes: [["state.job.durableIndexAfter = Math.min(state.job.durableIndexAfter, from - 1)", "void 0"]],
    scope: "timeouts=2",
  },
  {
    name: "serves a read before committing an entry in its term",
    file: "src/core/raft/reads.ts",
    changes: [
      ["if (state.commitIndex < state.termStartIndex) return;", ""],
      ["read.index >= state.termStartIndex", "true"],
    ],
    scope: "led timeouts=1 proposals=1 reads=1",
  },
  {
    name: "serves a read without confirming leadership with a quorum",
    file: "src/core/raft/reads.ts",
    changes: [["read.round > confirmed", "false"]],
    scope: "led timeouts=1 reads=1",
  },
  {
    name: "counts the halves of a joint configuration as one",
    file: "src/core/raft/configuration.ts",
    changes: [
      [
        "Math.min(byNew, majorityReached(outgoing, reached))",
        "majorityReached([...new Set([...voters, ...outgoing])], reached)",
      ],
    ],
    scope: "led timeouts=1 changes=1 wishes=n1",
  },
  {
    name: "a truncated configuration still counts",
    file: "src/core/raft/membership.ts",
    changes: [["if (newestConfiguration(state).index < from) return;", "if (from >= 0) return;"]],
    scope: "led timeouts=1 changes=1 wishes=n1+n2",
  },
  {
    name: "an installed snapshot leaves the old log on the disk",
    file: "src/core/raft/snapshots.ts",
    changes: [["isInstalled: true", "isInstalled: false"]],
    scope: `${lagging} timeouts=1 crashes=1`,
  },
  {
    name: "a lost append is never retried",
    file: "src/core/raft/replication.ts",
    changes: [["lastIndex(state.log) || isPaused(state, progress);", "lastIndex(state.log);"]],
    scope: "timeouts=1",
    isStuck: true,
  },
  {
    name: "a rejected pre-vote does not raise the term",
    file: "src/core/raft/election.ts",
    changes: [["if (response.term > state.currentTerm)", "if (response.term < 0)"]],
    scope: "logs=1.1/1/1 timeouts=2 slow=0",
    isStuck: true,
  },
  {
    name: "keeps yielding to a rival that cannot win",
    file: "src/core/raft/election.ts",
    changes: [["if (state.hasWithdrawn && state.campaignHint === undefined) return false;", ""]],
    scope: "ties led changes=1 slow=0 wishes=n2+n3",
    isStuck: true,
  },
  {
    name: "does not withdraw for a fitter rival",
    file: "src/core/raft/election.ts",
    changes: [[": other < own;", ": false;"]],
    scope: "ties led hints=1 slow=0",
    isStuck: true,
  },
  {
    name: "does not withdraw for a newer log",
    file: "src/core/raft/election.ts",
    changes: [["lastIndex(log)) return true;", "lastIndex(log)) return false;"]],
    scope: "ties logs=1/1/1.1",
    isStuck: true,
  },
];
