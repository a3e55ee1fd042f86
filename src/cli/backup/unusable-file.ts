/** The CLI error for a backup file that cannot be written, or whose format is newer than this release. */
import type { BackupError } from "../../server/snapshots/backup-file.ts";
import { CliError, exitCodes } from "../exit-codes.ts";

export function unusableFileFailure(error: BackupError): CliError {
  if (error.kind === "newer") {
    const detail = `${error.message}\nRun this command with that release or a later one.`;
    return new CliError({ exitCode: exitCodes.configuration, code: "newer-format", detail }, error);
  }
  const detail = `${error.message}\nChoose a path in a writable directory with enough free space.`;
  return new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
}
