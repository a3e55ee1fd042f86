/**
 * Cluster configurations and their quorums (Raft §4.3). All queries on a configuration are defined here;
 * `membership.ts` tracks the configuration in effect.
 *
 *    learners catch up   `voters` is unchanged; non-voters in `wished` (the target) are learners
 *    joint               `voters` is the new set, `outgoing` the old; a quorum is a majority of each half
 *    stable              only `voters`
 */
import { assert } from "../../base/assert.ts";
import { compareStrings } from "../../base/order.ts";
import type { RaftConfig } from "./options.ts";
import type {
  AddressesByMember,
  Configuration,
  ConfigurationAt,
  Entry,
  MemberAddresses,
  MemberId,
} from "./types.ts";

/** Maximum number of voters. The cluster file has the same limit (`membersMax`). */
export const votersMax = 15;

/**
 * Placeholder configuration that a joining node uses until it learns the real one. The placeholder has no
 * voters, so no quorum is possible.
 */
export const noMembers: Configuration = { voters: [], outgoing: [], wished: [] };

/** Creates a stable configuration. */
export function createConfiguration(
  voters: readonly MemberId[],
  addresses?: AddressesByMember,
): Configuration {
  return normalize({ voters: sorted(voters), outgoing: [], wished: [], addresses });
}

/**
 * Returns a configuration that keeps the current voters and records the target voters. The target voters take
 * over once the learners have caught up.
 */
export function withTargetVoters(
  { voters }: Configuration,
  targetVoters: readonly MemberId[],
  addresses?: AddressesByMember,
): Configuration {
  return normalize({ voters, outgoing: [], wished: sorted(targetVoters), addresses });
}

/** Returns the joint configuration for the transition from the current voters to `targetVoters`. */
export function jointOf(
  { voters }: Configuration,
  targetVoters: readonly MemberId[],
  addresses?: AddressesByMember,
): Configuration {
  return normalize({ voters: sorted(targetVoters), outgoing: voters, wished: [], addresses });
}

function sorted(members: readonly MemberId[]): readonly MemberId[] {
  return [...members].sort(compareStrings);
}

/** Drops the addresses of non-members and sorts the rest by ID. Throws if the configuration is invalid. */
function normalize({ addresses, ...members }: Configuration): Configuration {
  const entries = addresses === undefined ? [] : addressEntriesOf(members, addresses);
  const configuration =
    entries.length === 0 ? members : { ...members, addresses: Object.fromEntries(entries) };
  const error = validationErrorOf(configuration);
  assert(error === undefined, "a configuration must be valid", { error });
  return configuration;
}

function addressEntriesOf(
  { voters, outgoing, wished }: Configuration,
  addresses: AddressesByMember,
): readonly [MemberId, MemberAddresses][] {
  return sorted([...new Set([...voters, ...outgoing, ...wished])]).flatMap((member) => {
    const address = addressOf({ addresses }, member);
    return address === undefined ? [] : [[member, { peer: address.peer, http: address.http }]];
  });
}

/**
 * Returns a member's addresses, if a membership change provided them. Ignores properties inherited from
 * Object.
 */
export function addressOf(
  { addresses }: Pick<Configuration, "addresses">,
  member: MemberId,
): MemberAddresses | undefined {
  return addresses !== undefined && Object.hasOwn(addresses, member) ? addresses[member] : undefined;
}

/** Returns true if `addresses` matches the configuration's addresses for all of its members. */
export function isSameAddresses(
  configuration: Configuration,
  addresses: AddressesByMember | undefined,
): boolean {
  return replicasOf(configuration).every((member) => {
    const [a, b] = [addressOf(configuration, member), addressOf({ addresses }, member)];
    return a?.peer === b?.peer && a?.http === b?.http;
  });
}

/**
 * Returns why a configuration is invalid, or undefined if it is valid. Each list must be sorted by member ID
 * and have no duplicates. At least one of `outgoing` and `wished` must be empty.
 */
function validationErrorOf(configuration: Configuration): string | undefined {
  const { voters, outgoing, wished, addresses = {} } = configuration;
  if (voters.length === 0) return "no voters";
  if (outgoing.length > 0 && wished.length > 0) return "two membership changes in progress";
  for (const set of [voters, outgoing, wished]) {
    if (set.length > votersMax) return `too many voters: ${set.length}`;
    const isInOrder = set.every((member, i) => i === 0 || compareStrings(set[i - 1] as MemberId, member) < 0);
    if (!isInOrder) return "members are duplicated or out of order";
  }
  for (const member of Object.keys(addresses))
    if (!isReplica(configuration, member)) return "address for an unknown member";
  return undefined;
}

export function isJoint({ outgoing }: Configuration): boolean {
  return outgoing.length > 0;
}

/**
 * Returns true if the member is a voter in either the old or the new voter set. In a joint configuration, the
 * old voters still count (M4).
 */
export function isVoter({ voters, outgoing }: Configuration, member: MemberId): boolean {
  return voters.includes(member) || outgoing.includes(member);
}

/**
 * Returns true if the member is a voter in both halves of the configuration. Only such a member can be the
 * target of a leadership transfer (M10).
 */
export function isVoterToStay(configuration: Configuration, member: MemberId): boolean {
  const { voters, outgoing } = configuration;
  return voters.includes(member) && (outgoing.length === 0 || outgoing.includes(member));
}

/** Returns true for a voter or a learner. */
export function isReplica(configuration: Configuration, member: MemberId): boolean {
  return isVoter(configuration, member) || configuration.wished.includes(member);
}

/** Returns the members of the target configuration that are not yet voters. */
export function learnersOf({ voters, wished }: Configuration): readonly MemberId[] {
  return wished.filter((member) => !voters.includes(member));
}

/** Returns true if the members that satisfy `has` form a majority of each half. */
export function isQuorum(configuration: Configuration, has: (member: MemberId) => boolean): boolean {
  return quorumReached(configuration, (member) => (has(member) ? 1 : 0)) === 1;
}

/**
 * Returns the highest value, such as a match index, that a quorum has reached. `reached(voter)` returns one
 * voter's value (Raft §3.5, §4.3). In a joint configuration, the old and the new voters must each have a
 * majority (M3). Returns `-Infinity` if there are no voters.
 */
export function quorumReached(
  { voters, outgoing }: Configuration,
  reached: (member: MemberId) => number,
): number {
  const byNew = majorityReached(voters, reached);
  return outgoing.length === 0 ? byNew : Math.min(byNew, majorityReached(outgoing, reached));
}

/**
 * Returns the highest value that a majority has reached. Runs for every message; with so few voters,
 * quadratic counting is cheaper than sorting a copy and does not allocate.
 */
function majorityReached(voters: readonly MemberId[], reached: (member: MemberId) => number): number {
  let best = Number.NEGATIVE_INFINITY;
  for (const candidate of voters) {
    const number = reached(candidate);
    if (number <= best) continue;
    let count = 0;
    for (const voter of voters) if (reached(voter) >= number) count++;
    if (2 * count > voters.length) best = number;
  }
  return best;
}

/** Returns the voters of both halves, sorted by ID. */
export function votersOf({ voters, outgoing }: Configuration): readonly MemberId[] {
  return outgoing.length === 0 ? voters : sorted([...new Set([...voters, ...outgoing])]);
}

/**
 * Returns the voters of both halves except `member`, sorted by ID. The voters campaign in this order to
 * replace a failed leader.
 */
export function votersWithout(configuration: Configuration, member: MemberId): readonly MemberId[] {
  return votersOf(configuration).filter((voter) => voter !== member);
}

/** Returns all members: the voters of both halves, followed by the learners. */
export function replicasOf(configuration: Configuration): readonly MemberId[] {
  const voters = votersOf(configuration);
  return configuration.wished.length === 0 ? voters : [...voters, ...learnersOf(configuration)];
}

/** Returns all members except `member`. A leader replicates its log to these. */
export function replicasWithout(configuration: Configuration, member: MemberId): readonly MemberId[] {
  return replicasOf(configuration).filter((replica) => replica !== member);
}

/**
 * Returns true if this committed configuration proves that `self` is or once was a member. For a node that
 * joined an existing cluster, any configuration at index `since` or later is proof, even one that omits the
 * node, because the node may have been removed before it stored its first configuration.
 */
export function provesMembership(
  { self, since }: RaftConfig,
  { index, configuration }: ConfigurationAt,
): boolean {
  return since === 0 ? isReplica(configuration, self) : index >= since;
}

/**
 * Returns the configurations at startup: the snapshot's configuration (or the initial one), followed by those
 * in the log.
 */
export function configurationsIn(base: ConfigurationAt, entries: readonly Entry[]): ConfigurationAt[] {
  const later = entries.filter(({ kind, index }) => kind === "configuration" && index > base.index);
  return [base, ...later.map(({ index, data }) => ({ index, configuration: decodeConfiguration(data) }))];
}

// ---- encoding ---------------------------------------------------------------------------------------------

/**
 * Encodes the data of a `configuration` entry: three lists of IDs, and any addresses. Uses JSON to keep it
 * human-readable.
 */
export function encodeConfiguration({ voters, outgoing, wished, addresses }: Configuration): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ voters, outgoing, wished, addresses }));
}

/**
 * Decodes a configuration. Throws InvariantError on invalid data, because a committed configuration must
 * never be skipped.
 */
export function decodeConfiguration(data: Uint8Array): Configuration {
  const read = readConfiguration(data);
  assert(typeof read !== "string", "a configuration entry must be decodable", { error: read });
  return read;
}

/** Parses a configuration. Returns an error message if the bytes are invalid. */
export function readConfiguration(data: Uint8Array): Configuration | string {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(data));
  } catch {
    return "not valid JSON";
  }
  if (typeof value !== "object" || value === null) return "not a JSON object";
  const { voters, outgoing, wished, addresses } = value as Record<string, unknown>;
  if (!isListOfIds(voters) || !isListOfIds(outgoing) || !isListOfIds(wished))
    return "missing or invalid member lists";
  if (addresses !== undefined && !isAddresses(addresses)) return "invalid addresses";
  const configuration = { voters, outgoing, wished, ...(addresses === undefined ? {} : { addresses }) };
  return validationErrorOf(configuration) ?? configuration;
}

const addressLengthMax = 300;

export function isAddresses(value: unknown): value is AddressesByMember {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  const entries: readonly unknown[] = Object.values(value);
  return entries.every((address) => {
    if (typeof address !== "object" || address === null) return false;
    const { peer, http } = address as Record<string, unknown>;
    return isAddress(peer) && isAddress(http);
  });
}

function isAddress(value: unknown): boolean {
  return typeof value === "string" && value !== "" && value.length <= addressLengthMax;
}

/** Returns true for an array of strings of 1 to 256 characters each. */
export function isListOfIds(value: unknown): value is readonly MemberId[] {
  return Array.isArray(value) && value.every((id) => typeof id === "string" && id !== "" && id.length <= 256);
}
