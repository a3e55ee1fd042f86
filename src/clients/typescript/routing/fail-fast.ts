/** Whether refused connections may end a request early. Pure. See test/conformance/rules/outages.json. */

export interface OutageFacts {
  /** True unless the endpoints are the default local ones. A sidecar or a cluster may be about to start there. */
  readonly hasEndpoints: boolean;
  /** A cluster that has responded before is probably restarting. */
  readonly hasResponded: boolean;
  /** True if the application has configured a timeout. */
  readonly hasTimeout: boolean;
  /** True if any try of the request failed other than by a refused connection. */
  readonly hasListener: boolean;
}

export function mayFailFast({ hasEndpoints, hasResponded, hasTimeout, hasListener }: OutageFacts): boolean {
  return !hasEndpoints && !hasResponded && !hasTimeout && !hasListener;
}
