/** The documented exit codes, and the error that carries them. Never prints. */

export const exitCodes = {
  ok: 0,
  /** A failure that has no more specific code. */
  failed: 1,
  usage: 64,
  /** No node responded, or there is no leader. Nothing was acquired. */
  unavailable: 69,
  /** A disk failure, or a bug in Holdfast. */
  fault: 70,
  cannotListen: 71,
  /** This node was removed from the cluster. */
  removed: 72,
  /** A file or directory cannot be created or used. */
  cannotCreate: 73,
  /** Not acquired: another client holds the lock, or the wait timed out. */
  notAcquired: 75,
  notAllowed: 77,
  configuration: 78,
  /** A lock was lost while in use. */
  lost: 90,
  /** The command was terminated because it reached its maximum hold time. */
  maxHold: 91,
  /** For `run`: the command is not executable (126) or does not exist (127). */
  notExecutable: 126,
  notFound: 127,
} as const;

export interface CliFailure {
  readonly exitCode: number;
  /**
   * A stable, machine-readable code: one of the API's, or `usage`, `unreachable`, `timeout`, `configuration`,
   * …
   */
  readonly code: string;
  /** The first line says what happened; any further lines say what to do. */
  readonly detail: string;
  /** The response body, printed unchanged with JSON output. */
  readonly body?: string | undefined;
  readonly fields?: Readonly<Record<string, unknown>> | undefined;
}

/** Fails the command. `main.ts` prints the error and exits with its code. */
export class CliError extends Error {
  override readonly name = "CliError";
  readonly failure: CliFailure;

  constructor(failure: CliFailure, cause?: unknown) {
    super(failure.detail, cause === undefined ? undefined : { cause });
    this.failure = failure;
  }
}

export function usageError(detail: string): CliError {
  return new CliError({ exitCode: exitCodes.usage, code: "usage", detail });
}

/** Converts any error into a CliFailure. Errors from other modules may carry their own `exitCode`. */
export function asFailure(error: unknown): CliFailure {
  if (error instanceof CliError) return error.failure;
  const { name, message, exitCode, code, problems } = error as {
    readonly name?: string;
    readonly message?: string;
    readonly exitCode?: unknown;
    readonly code?: unknown;
    readonly problems?: unknown;
  };
  if (name === "ConfigError") {
    const detail = message ?? "";
    return { exitCode: exitCodes.configuration, code: "configuration", detail, fields: { problems } };
  }
  if (name === "ListenError" || name === "HttpListenError") {
    const detail = `${message}\nStop the process that is using the address, unless it is a node that the quorum needs, or change this node's address in the cluster file.`;
    return { exitCode: exitCodes.cannotListen, code: "cannot-listen", detail };
  }
  if (typeof exitCode === "number" && name !== "CommanderError") {
    return { exitCode, code: typeof code === "string" ? code : "failed", detail: message ?? String(error) };
  }
  const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { exitCode: exitCodes.fault, code: "internal", detail: `internal error: ${detail}` };
}
