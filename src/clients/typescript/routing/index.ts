/** The entry point for the CLI and the bridges: sending a request to a cluster, with redirects and retries. */
export { formatNoResponse, NoResponse } from "./request-failures.ts";
export {
  createRequests,
  defaultRefusedRounds,
  learnEveryMs,
  type Requests,
  type RequestsOptions,
} from "./requests.ts";
export type { ApiRequest, SendRequest } from "./try.ts";
