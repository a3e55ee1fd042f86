/** Falls back to the request fields that older nodes understand. */
import type { ApiRequest, SendRequest } from "../routing/try.ts";
import type { ApiResponse } from "../values/responses.ts";

/**
 * Sends `request`, and then each of its `older` forms for as long as the response is 422. A node rejects an
 * unknown field with that status before the request has any effect. Returns the last response.
 */
export function sendWithFallback(
  send: SendRequest,
  request: ApiRequest,
  ...older: readonly ApiRequest[]
): Promise<ApiResponse> {
  const [next, ...rest] = older;
  if (next === undefined) return send(request);
  return send(request).then((response) =>
    response.status === 422 ? sendWithFallback(send, next, ...rest) : response,
  );
}
