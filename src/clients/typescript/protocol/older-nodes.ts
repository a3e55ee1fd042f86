/** Falls back to the request fields that older nodes understand. */
import type { ApiRequest, SendRequest } from "../routing/try.ts";
import { type ApiResponse, problemOf, unknownFieldOf } from "../values/responses.ts";

/**
 * Sends `request`, and then each of its `older` forms for as long as the node rejects an unknown field, which
 * it does before the request has any effect. Returns the last response.
 */
export function sendWithFallback(
  send: SendRequest,
  request: ApiRequest,
  ...older: readonly ApiRequest[]
): Promise<ApiResponse> {
  const [next, ...rest] = older;
  if (next === undefined) return send(request);
  return send(request).then((response) =>
    unknownFieldOf(problemOf(response)) === undefined ? response : sendWithFallback(send, next, ...rest),
  );
}
