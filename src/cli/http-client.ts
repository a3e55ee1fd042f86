/**
 * The CLI's HTTP client: wraps `routing/requests.ts` and turns its failures into actionable CLI errors.
 */

import { areLocalEndpoints, localEndpoints } from "../api/endpoints.ts";
import { errorMessageOf } from "../base/error-message.ts";
import {
  type ApiRequest,
  createRequests,
  formatNoResponse,
  NoResponse,
  type RequestsOptions,
} from "../clients/typescript/routing/index.ts";
import { caFor, machineHost, tokenFor } from "../clients/typescript/transport/index.ts";
import type { ApiResponse } from "../clients/typescript/values/index.ts";
import { type FieldName, mustSucceed, type TypedResponse } from "./api-failure.ts";
import { CliError, exitCodes, usageError } from "./exit-codes.ts";
import { age } from "./messages.ts";
import type { ClientFlags } from "./options.ts";
import { createOutput, type Output } from "./output.ts";

export type { ApiRequest } from "../clients/typescript/routing/index.ts";
export type { ApiResponse } from "../clients/typescript/values/index.ts";

export type HttpClient = ReturnType<typeof createHttpClient>;

export function connect(
  options: ClientFlags,
  defaultEndpoints: readonly string[] = localEndpoints,
  {
    note = createOutput(options.output ?? "text").note,
    ...more
  }: Pick<RequestsOptions, "refusedRounds" | "usesFullTimeout" | "host" | "isLongLived"> &
    Partial<Pick<Output, "note">> = {},
): HttpClient {
  try {
    // Validate the files up front. If a missing file were detected later, it would look like an unreachable
    // cluster.
    caFor(undefined);
    tokenFor(undefined);
  } catch (error) {
    throw usageError(errorMessageOf(error));
  }
  const { endpoint: endpoints = defaultEndpoints, timeout: timeoutMs, hasExplicitTimeout = false } = options;
  const text = `no response yet; retrying for up to ${age(timeoutMs)} (--timeout)`;
  return createHttpClient({ endpoints, timeoutMs, usesFullTimeout: hasExplicitTimeout, ...more }, () =>
    note("waiting", text),
  );
}

/** Delay before a progress notice is printed, so that the command does not appear to hang. */
const slowNoticeMs = 3_000;

/** Sends one request and returns its response. Rejects with CliError unless the status is 2xx. */
export async function callApi<View extends object>(
  options: ClientFlags,
  request: ApiRequest,
  nameOf?: FieldName,
): Promise<TypedResponse<View>> {
  return mustSucceed(await connect(options).request(request), nameOf);
}

/** Sends a GET request. Rejects with CliError unless it succeeds. */
export async function getView<View extends object>(
  client: HttpClient,
  path: string,
): Promise<TypedResponse<View>> {
  return mustSucceed<View>(await client.request({ method: "GET", path }));
}

/**
 * Creates a client whose requests reject with CliError (69) if no node responds. Calls `slow` when a request
 * has been pending for a while.
 */
export function createHttpClient(options: RequestsOptions, slow: () => void = () => undefined) {
  const requests = createRequests(options);
  const { host = machineHost } = options;
  return {
    host,
    /**
     * The underlying request functions, which reject with the library's own errors. For use by library code.
     */
    plain: requests,
    /** The per-request timeout. */
    timeoutMs: options.timeoutMs,
    get endpoints(): readonly string[] {
      return requests.endpoints;
    },
    learnMembers: (): Promise<void> => requests.learnMembers(),
    request: async (request: ApiRequest): Promise<ApiResponse> => {
      const cancelTimer = host.after(slowNoticeMs + (request.pollMs ?? 0), slow);
      try {
        return await requests.request(request);
      } catch (error) {
        throw withOutageAdvice(error);
      } finally {
        cancelTimer();
      }
    },
  };
}

/**
 * Converts the error for an unresponsive cluster into a CliError with advice. Returns any other error
 * unchanged.
 */
export function withOutageAdvice(error: unknown): unknown {
  return error instanceof NoResponse ? unavailable(error) : error;
}

function unavailable(error: NoResponse): CliError {
  const { failure } = error;
  const { kind } = failure;
  const failed = (code: string, remedy = ""): CliError => {
    const detail = `${formatNoResponse(error)}\n${remedy}`.trimEnd();
    return new CliError({ exitCode: exitCodes.unavailable, code, detail });
  };
  if (kind === "foreign" && failure.code !== undefined) return failed(failure.code);
  if (kind === "foreign")
    return failed("not-holdfast", "Pass a node's `http` address with --endpoint or HOLDFAST_ENDPOINTS.");
  // These messages include their own remedy.
  if (failure.code === "tls-required" || failure.code === "overloaded") return failed(failure.code);
  if (kind === "responded") {
    // A node that has not joined yet explains in its own message what it is waiting for.
    const remedy =
      failure.isOutside === true
        ? ""
        : "An election may be in progress, or quorum may be lost. Check `holdfast cluster status`, or `holdfast top` for each node's last known state.";
    return failed(failure.code ?? "unavailable", remedy);
  }
  if (kind === "untrusted") return failed("untrusted");
  if (kind === "refused" && !areLocalEndpoints(error.tried))
    return failed(
      "unreachable",
      "Check that the nodes are running, and their addresses in --endpoint or HOLDFAST_ENDPOINTS.",
    );
  const isTimeout = kind === "late";
  // Suggest starting a cluster only if the connection was refused. Otherwise a process is already listening
  // at that address.
  const remedy =
    kind === "refused"
      ? "Start a local cluster with `holdfast dev`, or pass the node addresses with --endpoint or HOLDFAST_ENDPOINTS."
      : `Pass a node's \`http\` address, not its \`peer\` address, with --endpoint or HOLDFAST_ENDPOINTS${isTimeout ? ", or increase --timeout" : ""}.`;
  return failed(isTimeout ? "timeout" : "unreachable", remedy);
}

export function pathWith(path: string, parameters: Readonly<Record<string, string | undefined>>): string {
  const given = Object.entries(parameters).filter((pair): pair is [string, string] => pair[1] !== undefined);
  return `${path}?${new URLSearchParams(given).toString()}`;
}
