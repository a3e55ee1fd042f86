/**
 * Tracks the configuration in effect: the latest one in the log, committed or not. If that entry is
 * truncated, the previous configuration takes effect again. After a snapshot is installed, the snapshot's
 * configuration takes effect (Raft §4.1; M2, M5, S2). Runs on all members; the leader's side is in
 * `conf-change.ts`.
 */
import { assert, present } from "../../base/assert.ts";
import { decodeConfiguration, isReplica, isVoter, provesMembership } from "./configuration.ts";
import { type RaftState, trace } from "./state.ts";
import type { ConfigurationAt, Entry, LogIndex } from "./types.ts";

/** Returns the configuration in effect, with its index. */
export function newestConfiguration({ configurations }: RaftState): ConfigurationAt {
  return present(configurations.at(-1), "configuration of this member");
}

/** Called for every appended entry. A configuration entry takes effect immediately. */
export function maybeAdoptConfiguration(state: RaftState, { kind, index, data }: Entry): void {
  if (kind !== "configuration") return;
  assert(
    index > newestConfiguration(state).index,
    "a new configuration must have a higher index than the previous one",
    { index },
  );
  setConfigurations(state, [...state.configurations, { index, configuration: decodeConfiguration(data) }]);
}

/** Drops the configurations at index `from` and above, after the log was truncated there. */
export function truncateConfigurations(state: RaftState, from: LogIndex): void {
  if (newestConfiguration(state).index < from) return;
  setConfigurations(
    state,
    state.configurations.filter(({ index }) => index < from),
  );
}

/** Adopts the configuration of a snapshot that has replaced the log. */
export function installConfiguration(state: RaftState, installed: ConfigurationAt): void {
  setConfigurations(state, [installed]);
}

/** Drops the configurations older than the one in effect at `index`, once a snapshot includes that index. */
export function compactConfigurations(state: RaftState, index: LogIndex): void {
  const kept = configurationAt(state, index);
  state.configurations = state.configurations.filter((one) => one.index >= kept.index);
}

/** Returns the configuration in effect as of `index`, which must not be below the latest snapshot. */
export function configurationAt({ configurations }: RaftState, index: LogIndex): ConfigurationAt {
  // Avoid allocating: the host calls this on every turn of its loop.
  let found: ConfigurationAt | undefined;
  for (const one of configurations) if (one.index <= index) found = one;
  return present(found, "configuration in effect at this index");
}

function setConfigurations(state: RaftState, configurations: ConfigurationAt[]): void {
  const before = newestConfiguration(state);
  state.configurations = configurations;
  const { index, configuration } = newestConfiguration(state);
  state.configuration = configuration;
  if (index !== before.index) trace(state, { kind: "configuration", index, ...configuration });
}

/**
 * Returns true if this member is a voter in the latest committed configuration or a later one. A removed
 * member may campaign until its removal commits, because it may be the only electable member (Raft §4.2.2).
 * Its own vote counts only in the halves that include it.
 */
export function mayCampaign({ configurations, commitIndex, config }: RaftState): boolean {
  for (let i = configurations.length - 1; i >= 0; i--) {
    const { index, configuration } = configurations[i] as ConfigurationAt;
    if (isVoter(configuration, config.self)) return true;
    if (index <= commitIndex) return false;
  }
  return false;
}

/**
 * Updates `wasMember` after commitIndex has advanced. A member can be considered removed only if a committed
 * configuration previously included it.
 */
export function updateWasMember(state: RaftState): void {
  if (state.wasMember) return;
  const { configurations, commitIndex, config } = state;
  state.wasMember = configurations.some((one) => one.index <= commitIndex && provesMembership(config, one));
}

export function isConfigurationCommitted(state: RaftState): boolean {
  return newestConfiguration(state).index <= state.commitIndex;
}

/**
 * Returns true once a committed configuration has removed this member. IDs are never reused, so removal is
 * permanent (M6, M11).
 */
export function isRemoved(state: RaftState): boolean {
  return (
    state.wasMember && !isReplica(state.configuration, state.config.self) && isConfigurationCommitted(state)
  );
}
