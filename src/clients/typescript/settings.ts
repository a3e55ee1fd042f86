/** Resolves a client's endpoints and timeouts from its options and the environment. */
import { endpointOf, localEndpoints, nodeUrl } from "../../api/endpoints.ts";
import type { HoldfastOptions, ShutdownOptions } from "./acquire/options.ts";

/**
 * Returns the configured timeout. NaN counts as unset, because otherwise no call would ever time out. A
 * missing setting can produce NaN through `Number(undefined)`.
 */
export function timeoutIn({ timeoutMs }: ShutdownOptions | HoldfastOptions): number | undefined {
  const given = Number(timeoutMs ?? Number.NaN);
  return Number.isNaN(given) ? undefined : given;
}

/** Throws TypeError if an address is invalid, or if there is none. */
export function endpointsIn({
  endpoints: given = endpointsFromEnvironment(),
}: HoldfastOptions): readonly string[] {
  const endpoints = typeof given === "string" ? listed(given) : given;
  if (endpoints.length === 0)
    throw new TypeError("endpoints: at least one node address is required, such as http://10.0.3.7:7400");
  return endpoints.map((endpoint) => {
    const url = nodeUrl(endpoint.trim());
    if (url !== undefined) return endpointOf(endpoint.trim(), url);
    throw new TypeError(
      `endpoints: ${endpoint} is not a valid node address; expected one like http://10.0.3.7:7400`,
    );
  });
}

function endpointsFromEnvironment(): readonly string[] {
  const endpoints = listed(process.env["HOLDFAST_ENDPOINTS"] ?? "");
  return endpoints.length === 0 ? localEndpoints : endpoints;
}

function listed(text: string): readonly string[] {
  return text.split(",").filter((each) => each.trim() !== "");
}
