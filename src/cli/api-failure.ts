/** Converts an API error response into a command failure: a human-readable message and an exit code. */

import { formatDuration } from "../base/duration.ts";
import {
  type ApiResponse,
  fieldErrorsOf,
  type PartialProblem,
  parseProblem,
  problemOf,
  type RefusedError,
  unknownFieldOf,
  viewOf,
} from "../clients/typescript/values/index.ts";
import { CliError, exitCodes } from "./exit-codes.ts";
import { formatAtLeast, formatBlockers } from "./messages.ts";

/** Maps a request field to its name on the command line. */
export type FieldName = (path: string) => string;

/** Converts an error response into a CliError. The status must not be 2xx. */
export function apiFailure(response: ApiResponse, nameOf: FieldName = flagOf): CliError {
  const { status, text } = response;
  const body = parseProblem(response.body);
  const unknown = unknownFieldOf(body);
  if (unknown !== undefined) return apiFailure(unsupportedField(response, nameOf(unknown)));
  const code = typeof body.code === "string" ? body.code : `http-${status}`;
  const fields = invalidFields(body, nameOf);
  const first =
    status === 423 ? [formatNotAcquired(body)] : fields.length > 0 ? fields : [detailOf(response)];
  const detail = [[...first, ...formatBlockers(body)].join("\n  "), remedyOf(body, code) ?? ""]
    .join("\n")
    .trimEnd();
  return new CliError({ exitCode: exitCodeFor(status, code), code, detail, body: text });
}

/** Converts the rejection of a field that the leader does not know into the error for an unfinished upgrade. */
function unsupportedField(response: ApiResponse, name: string): ApiResponse {
  const detail = `Nothing was changed: the leader runs an older release of Holdfast, which does not support \`${name}\`.`;
  const body = { ...response.body, code: "config-conflict", reason: "version", detail, errors: undefined };
  return { status: 409, body, text: JSON.stringify(body) };
}

/** The flags that correspond directly to a request field. */
const flags = /^--(ttl|lock-delay|max-hold|wait|permits|capacity|label|reason|to|cursor)$/;

const otherNames: ReadonlyMap<string, string> = new Map([
  ["minHoldMs", "--at-least"],
  ["inMs", "--in"],
  ["jobKey", "--once"],
  ["jobNumber", "--newer"],
  ["schedule/expression", "--schedule"],
  ["schedule/timeZone", "--time-zone"],
  ["schedule/startedAtMs", "this host's time"],
  ["schedule/utcOffsetSeconds", "this host's UTC offset"],
]);

function flagOf(path: string): string {
  const field = path.replace(/^\//, "");
  const other = otherNames.get(field);
  if (other !== undefined) return other;
  const flag = `--${field.replace(/Ms$/, "").replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  return flags.test(flag) ? flag : field;
}

/**
 * Returns a suggested fix in terms of CLI commands and flags. The server's own message is written for users
 * of the HTTP API.
 */
function remedyOf(body: PartialProblem, code: string): string | undefined {
  switch (code) {
    case "unauthenticated":
      return "Pass a token with --token-file or HOLDFAST_TOKEN_FILE. `holdfast whoami` shows its permissions.";
    case "forbidden":
      return "Check your permissions with `holdfast whoami`. An admin can replace them with `holdfast token set NAME ROLE:NAMES`, listing every grant to keep as well as the new one.";
    case "not-holder":
      return "Pass the session that created the claim with --session or HOLDFAST_SESSION. To end another client's session, run `holdfast session kill REF --reason TEXT`.";
    case "not-found":
      return missingRemedy(body);
    case "session-expired":
      return "Open a new session with `holdfast session create --ttl 10m`, or omit --session and unset HOLDFAST_SESSION.";
    case "exceeds-capacity":
      return "Request fewer permits with --permits, or raise the capacity with `holdfast semaphore set NAME --capacity N`.";
    case "capacity-conflict":
      return "Omit --capacity, or resize the semaphore with `holdfast semaphore set NAME --capacity N`.";
    case "kind-mismatch":
      return `Inspect it with \`holdfast ${body.is === "semaphore" ? "semaphore show" : "show"} ${shellSafeName(body.name)}\`.`;
    case "in-use":
      return "`holdfast semaphore show NAME` lists its holders and waiters. `holdfast semaphore set NAME --capacity 0` rejects the waiters and all new requests.";
    case "quota":
      if (!String(body.limit).startsWith("claims")) return undefined;
      return "A lock's note also counts as a claim. List notes with `holdfast notes ls`, and remove one with `holdfast notes remove --lock NAME`.";
    case "config-conflict":
      if (body.reason === "version")
        return "Upgrade every member to the new release. `holdfast_build_info` in /metrics shows a node's release, and `holdfast cluster status` shows which members are reachable.";
      return "`holdfast cluster status` shows which members are reachable.";
    default:
      return undefined;
  }
}

/** Returns the name if it can be pasted into a shell without quoting, and otherwise the placeholder NAME. */
function shellSafeName(name: unknown): string {
  return typeof name === "string" && /^[\w./:@%+,-]+$/.test(name) ? name : "NAME";
}

function missingRemedy({ missing, name }: PartialProblem): string | undefined {
  if (missing === "semaphore")
    return `Pass \`--capacity N\` with --permits, or create it with \`holdfast semaphore set ${shellSafeName(name)} --capacity N\`.`;
  if (missing !== "session") return undefined;
  return "List live sessions with `holdfast session ls`, or open one with `holdfast session create --ttl 10m`.";
}

/** Replaces the server's message, which mentions `waitMs`, a field that CLI users never see. */
function formatNotAcquired(body: PartialProblem): string {
  const { code, reason } = body;
  const inTime = code === "wait-timeout" ? " in time" : "";
  // Omit the reason `lock-delay` if the lock is only waiting out its `--at-least` time, which the API reports
  // as a lock-delay.
  const omitsReason =
    typeof reason !== "string" || (reason === "lock-delay" && formatAtLeast(body) !== undefined);
  return `not acquired${inTime}${omitsReason ? "" : ` (${reason})`}`;
}

/** Returns the server's error message without the suggested fix. */
export function detailOf(response: ApiResponse): string {
  const { detail, missing, name } = problemOf(response);
  // Replace the server's message, which tells the user to send a PUT request.
  if (missing === "semaphore") return `Semaphore "${name}" does not exist.`;
  return typeof detail === "string" ? detail : `the node responded with status ${response.status}`;
}

function exitCodeFor(status: number, code: string): number {
  if (code === "claim-lost") return exitCodes.lost;
  if (status === 423 || code === "deadlock" || code === "superseded") return exitCodes.notAcquired;
  if (status === 401 || status === 403) return exitCodes.notAllowed;
  if (status === 400 || status === 422) return exitCodes.usage;
  return exitCodes.failed;
}

function invalidFields(body: PartialProblem, nameOf: FieldName): readonly string[] {
  return fieldErrorsOf(body).flatMap(({ path: field = "", message, max }) => {
    if (typeof message !== "string") return [];
    const isDuration = /Ms(Max)?$/.test(field);
    if (isDuration && typeof max === "number")
      return [`${nameOf(field)} must be at most ${formatLimit(max)}`];
    return [`${nameOf(field)} ${message}${isDuration && /\d$/.test(message) ? " ms" : ""}`];
  });
}

const dayMs = 86_400_000;

function formatLimit(ms: number): string {
  return ms > 0 && ms % dayMs === 0 ? `${ms / dayMs}d` : formatDuration(ms);
}

/** An API response with a typed body. */
export interface TypedResponse<View> extends Omit<ApiResponse, "body"> {
  readonly body: View;
}

/** Returns the response if its status is 2xx. Throws CliError otherwise. */
export function mustSucceed<View extends object>(
  response: ApiResponse,
  nameOf?: FieldName,
): TypedResponse<View> {
  const body = viewOf<View>(response);
  if (body === undefined) throw apiFailure(response, nameOf);
  return { status: response.status, text: response.text, body };
}

/** Converts a rejection reported by the client library into a CliError. */
export function rejectionFailure({ problem }: RefusedError): CliError {
  return apiFailure({
    status: Number(parseProblem(problem).status),
    text: JSON.stringify(problem),
    body: problem,
  });
}
