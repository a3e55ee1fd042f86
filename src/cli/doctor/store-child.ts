/**
 * A child process that runs trial starts on copies. It opens the directory and loads the snapshot with the
 * same code as a real node, then surveys the store. It is a separate process because LevelDB may abort on
 * corrupt data. Each line of stdin is a StoreTask as JSON. The response on stdout is one line with a
 * TriedStart and, if there is a store, a second line with a Survey. Code that reads the store afterward opens
 * the same copy as the survey.
 */
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { LogIndex } from "../../core/raft/types.ts";
import { asDirectoryError } from "../../server/storage/failure.ts";
import { readIdentity } from "../../server/storage/identity.ts";
import type { DoctorVerdict } from "./report.ts";
import { startAs } from "./start.ts";
import { type StoreSurvey, surveyStore } from "./survey.ts";

export interface StoreTask {
  /** Copies of the directory and of its store, if any. Both copies are opened and modified. */
  readonly copy: string;
  readonly store: string | undefined;
  /** The original snapshot directory, which is never modified. */
  readonly snapshotsPath: string;
  /** The snapshot indexes to check against the log. */
  readonly indexes: readonly LogIndex[];
}

/** The result of a trial start. Paths in its messages refer to the copy. */
export interface TriedStart {
  readonly verdict: DoctorVerdict;
  /** Non-fatal warnings that the node would log at startup. */
  readonly warnings: readonly string[];
}

for await (const line of createInterface({ input: process.stdin })) {
  const task = JSON.parse(line) as StoreTask;
  writeLine(await tryStart(task));
  // Survey the second copy of the store, because a failed trial start may have removed data from the first.
  if (task.store !== undefined) writeLine(await surveyStore(task.store, task.indexes));
}

/** Writes synchronously, so that the line is not lost if the process aborts. */
function writeLine(line: TriedStart | StoreSurvey): void {
  writeFileSync(process.stdout.fd, `${JSON.stringify(line)}\n`);
}

async function tryStart({ copy, snapshotsPath }: StoreTask): Promise<TriedStart> {
  try {
    const { clusterName, name } = readIdentity(copy) ?? { clusterName: "", name: "" };
    const { directory, start } = await startAs({ path: copy, expect: { clusterName, name } }, snapshotsPath);
    if (directory.kind === "new") {
      await directory.close();
      const text = "this node has not joined or bootstrapped a cluster yet, so it has no data to lose";
      return { verdict: { kind: "new", exitCode: 0, text }, warnings: [] };
    }
    const { hardState, step } = directory.storage.restored;
    await directory.storage.close();
    const text = `node ${name} of cluster ${clusterName} would start (term ${hardState.currentTerm}, step ${step})`;
    return { verdict: { kind: "sound", exitCode: 0, text }, warnings: start?.damaged ?? [] };
  } catch (error) {
    const { code, exitCode, message } = asDirectoryError(copy, error);
    return { verdict: { kind: code, exitCode, text: message }, warnings: [] };
  }
}
