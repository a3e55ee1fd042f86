/** Runs the durable steps (`durable-steps.ts`) on LevelDB and an anchor file. */

import { asError } from "../../base/error-message.ts";
import { Compactor, compactionBound } from "./compaction.ts";
import type { RaftStorage } from "./contract.ts";
import { createStepStorage, type StepParts, type StepStore } from "./durable-steps.ts";
import { entryKey } from "./records.ts";
import type { StoreDatabase } from "./store-check.ts";
import type { IndexRange } from "./store-reader.ts";

export interface LevelStorageParts extends Omit<StepParts, "store" | "timers"> {
  readonly db: StoreDatabase;
}

export function createLevelStorage({ db, ...parts }: LevelStorageParts): RaftStorage {
  return createStepStorage({ ...parts, store: levelStore(db, parts.head.step), timers: realTimers });
}

/** `steps` is the number of steps committed so far. */
function levelStore(db: StoreDatabase, steps: number): StepStore {
  const compactor = new Compactor(db);
  let step = steps;
  return {
    commit(fill, done) {
      // Use a chained batch, because an array batch is 3 to 5 times as expensive in the native binding.
      const batch = db.batch();
      fill(batch);
      batch.del(compactionBound(++step));
      batch.write({ sync: true }).then(
        () => done(undefined),
        (error: unknown) => done(asError(error)),
      );
    },
    get: (key) => db.getSync(key),
    values(range, done) {
      readValues(db, range).then(
        (values) => done(undefined, values),
        (error: unknown) => done(asError(error), []),
      );
    },
    free: (index, failed) => compactor.free(index, failed),
    close: async () => {
      await compactor.end();
      await db.close();
    },
  };
}

async function readValues(db: StoreDatabase, { from, to }: IndexRange): Promise<readonly Uint8Array[]> {
  // Read everything at once, because each round trip to the thread pool takes a turn of a busy event loop.
  const range = { gte: entryKey(from), lte: entryKey(to), highWaterMarkBytes: 1 << 30 };
  const iterator = db.values(range);
  try {
    const values = await iterator.nextv(to - from + 1);
    // Even when closed, the native iterator keeps a copy of its last batch until a full garbage collection.
    await iterator.nextv(1);
    return values;
  } finally {
    await iterator.close();
  }
}

const realTimers: StepParts["timers"] = {
  after: (ms, run) => {
    const timer = setTimeout(run, ms).unref();
    return () => clearTimeout(timer);
  },
  defer: queueMicrotask,
};
