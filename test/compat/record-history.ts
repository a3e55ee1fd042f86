/**
 * Records one seeded history using a release's code. The history starts with one of the release's own random
 * histories, and continues with random commands at its newest lock machine version. The release's code
 * encodes, decodes and applies each entry, and writes the snapshots.
 */
import fc from "fast-check";
import { createPrng } from "../../src/base/prng.ts";
import type { Command } from "../../src/core/locks/commands.ts";
import type { MachineState } from "../../src/core/locks/records.ts";
import type { EntryKind } from "../../src/core/raft/types.ts";
import { addUsedFeatures } from "./features.ts";
import { randomCommand } from "./random-commands.ts";
import type { History, RecordedEntry, RecordedSnapshot } from "./recording.ts";
import type { Release } from "./release.ts";

const randomSteps = 80;
const members = ["n1", "n2", "n3"].map((name) => `${name}@${"0".repeat(32)}`);

/**
 * Records a history, and removes the history's features from `missing`. Snapshots every state that uses a
 * missing feature.
 */
export function recordHistory(release: Release, seed: number, missing: Set<string>): History {
  const recorder = new Recorder(release, missing);
  const { state } = recorder;
  const [steps = []] = fc.sample(release.history, { seed, numRuns: 1 });
  const pair = release.play(steps, {});
  // Releases up to 0.6.0 call the machine `bench`.
  const { log } = "bench" in pair ? (pair.bench as typeof pair.machine) : pair.machine;
  for (const { time, command } of log)
    recorder.append(command === undefined ? "noop" : "command", time, command);
  // In some histories the state is still at version 1 here, as during a rolling upgrade.
  recorder.snapshot();

  const raise = { kind: "raise-version", version: release.newestVersion, wallMs: state.wallMs } as const;
  if (state.version < raise.version) recorder.append("command", state.now, raise);
  recorder.append("configuration", state.now, undefined);
  const random = createPrng(seed, "commands");
  for (let i = 0; i < randomSteps; i++) {
    const command = randomCommand(release.schemas.command, state, random);
    const time = state.now + random.pick([0, 0, 0, 0, 0, 50, 400, 1_000]);
    if (isDecodable(release, command)) recorder.append("command", time, command);
  }
  recorder.snapshot();
  return { seed, entries: recorder.entries, snapshots: recorder.snapshots };
}

function isDecodable(release: Release, command: Command): boolean {
  try {
    release.decodeCommand(release.encodeCommand(command));
    return true;
  } catch (error) {
    if (error instanceof release.DecodeError) return false;
    throw error;
  }
}

/**
 * Returns a placeholder hash chain value, which no decoder checks. The value differs from every other number
 * in the entry.
 */
function chainAt(index: number): number {
  return 2 ** 40 + index;
}

class Recorder {
  readonly state: MachineState;
  readonly entries: RecordedEntry[] = [];
  readonly snapshots: RecordedSnapshot[] = [];
  readonly #release: Release;
  readonly #missing: Set<string>;
  #term = 0;
  #configurationIndex = 0;

  constructor(release: Release, missing: Set<string>) {
    this.#release = release;
    this.#missing = missing;
    this.state = release.createLockState();
  }

  append(kind: EntryKind, time: number, proposed: Command | undefined): void {
    const release = this.#release;
    const index = this.state.revision + 1;
    const isConfiguration = kind === "configuration";
    if (kind === "noop") this.#term++;
    if (isConfiguration) this.#configurationIndex = index;
    const data = isConfiguration
      ? release.encodeConfiguration(release.createConfiguration(members))
      : proposed === undefined
        ? new Uint8Array()
        : release.encodeCommand(proposed);
    const command = proposed && release.decodeCommand(data);
    const bytes = release.encodeEntry({ index, term: this.#term, time, chain: chainAt(index), kind, data });
    this.entries.push({
      bytes: Buffer.from(bytes).toString("base64"),
      kind,
      command: structuredClone(command),
    });
    release.apply(this.state, { index, time, command, isConfiguration });
    this.#cover([kind], "entry");
    this.#cover([command], "command");
    const isBootstrapped = this.state.settings !== undefined;
    if (isBootstrapped && this.#cover(release.imageOf(this.state), "record")) this.snapshot();
  }

  snapshot(): void {
    const release = this.#release;
    const { state } = this;
    if (this.snapshots.at(-1)?.header.last.index === state.revision) return;
    const header = {
      clusterId: state.clusterId,
      last: { index: state.revision, term: this.#term, time: state.now, chain: chainAt(state.revision) },
      configuration: { index: this.#configurationIndex, configuration: release.createConfiguration(members) },
    };
    const hash = release.stateHash(state);
    const bytes = Buffer.concat([...release.chunksOf(header, state, hash)]).toString("base64");
    const records = structuredClone([...release.imageOf(state)]);
    this.snapshots.push({ bytes, header, state: { version: state.version, hash, records } });
  }

  /** Returns true if the values use a feature that was not covered yet. */
  #cover(values: Iterable<unknown>, path: string): boolean {
    const used = new Set<string>();
    for (const value of values) addUsedFeatures(value, path, used);
    const before = this.#missing.size;
    for (const feature of used) this.#missing.delete(feature);
    return this.#missing.size < before;
  }
}
