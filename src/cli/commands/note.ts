/** `holdfast note`: writes the note of a held lock. */

import { printable } from "../../base/printable.ts";
import { trimName } from "../../base/trim-name.ts";
import { writeNote } from "../../clients/typescript/protocol/index.ts";
import { isInvalidField, problemOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import { readClaimFile } from "../claim-file.ts";
import type { Online } from "../declare.ts";
import { usageError } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { formatNoteLine } from "../messages.ts";
import { claimIdOf, lockNameOf, noteOf, sessionIdOf } from "../operands.ts";
import { readEnclosing } from "../run/enclosing.ts";
import { enclosingHolds, lockNamesOf } from "../run/nesting.ts";

export interface NoteOptions {
  readonly lock?: string;
  readonly claim?: string;
  readonly session?: string;
  readonly claimFile?: string;
}

export async function note({ operands, options, output }: Online<NoteOptions>): Promise<void> {
  const text = noteOf(operands[0] ?? "", "the note");
  const { claimFile } = options;
  const record = claimFile === undefined ? undefined : readClaimFile(claimFile);
  const named = record?.claimId ?? options.claim;
  const { claimId: enclosingClaim, lock: enclosingLock } = readEnclosing(process.env);
  const claimId = named ?? enclosingClaim;
  if (claimId === undefined)
    throw usageError("no claim given: run this inside `holdfast run`, or pass --claim or --claim-file");
  const lock = options.lock ?? (named === undefined ? enclosingLock : undefined);
  const client = connect(options, record?.endpoints);
  const outer =
    named === undefined && options.lock !== undefined ? await holdOf(client, options.lock) : undefined;
  const response = await writeNote(client.request, {
    sessionId: record?.sessionId ?? sessionIdOf(options.session, "pass it with --session"),
    claimId: outer ?? claimIdOf(claimId),
    lock: lock === undefined ? undefined : lockNameOf(lock),
    note: text,
    // This process does not know the claim's revision, so send 0. The server rejects the request and returns
    // the current revision.
    seen: 0,
  });
  if (isInvalidField(problemOf(response), "/lock"))
    throw usageError(
      lock === undefined
        ? "the claim does not hold exactly one exclusive lock: choose the lock with --lock"
        : `writing a note requires an exclusive lock, and ${printable(lock)} is not held exclusively: acquire it without --shared or --permits, or choose another lock with --lock`,
    );
  mustSucceed(response);
  // Print only to a terminal: jobs write notes in a loop, and cron would email the output.
  const message = text === "" ? "note removed" : `note set to ${formatNoteLine(text)}`;
  output.data(response, process.stdout.isTTY ? message : "");
}

/** Returns the ID of the claim that holds this lock for an enclosing run, at any nesting depth. */
async function holdOf(client: HttpClient, lock: string): Promise<string | undefined> {
  const name = trimName(lockNameOf(lock));
  const holds = await enclosingHolds({ client, enclosing: readEnclosing(process.env) });
  return holds.find((hold) => lockNamesOf(hold).includes(name))?.claimId;
}
