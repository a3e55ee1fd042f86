/** Parses the node addresses that users pass to the client library and the CLI. */

/**
 * Parses `10.0.3.7:7400` or `http://10.0.3.7:7400` into a URL. Returns undefined if the string is not a node
 * address.
 */
export function nodeUrl(text: string): URL | undefined {
  const withScheme = text.includes("://") ? text : `http://${text}`;
  // The URL parser treats a bare number as an IPv4 address: the port 7400 alone would become 0.0.28.232.
  if (/^\w+:\/\/\d+([:/]|$)/.test(withScheme) || !URL.canParse(withScheme)) return undefined;
  const url = new URL(withScheme);
  return /^https?:$/.test(url.protocol) ? url : undefined;
}

/**
 * Returns the origin and path prefix of a valid node address, without a scheme if it was written without one.
 * Whether that means HTTPS depends on the client's credentials.
 */
export function endpointOf(text: string, url: URL): string {
  // A final `/v1` is the start of the API's own paths, not part of a gateway's prefix.
  const prefix = url.pathname.replace(/(\/v1)?\/*$/, "");
  return (text.includes("://") ? url.origin : text.replace(/[/?#].*/, "").toLowerCase()) + prefix;
}

/**
 * Returns the distinct URLs of these endpoints. `isSecured` means that the client has a CA or an access token, so
 * that a missing scheme means HTTPS.
 */
export function endpointUrls(endpoints: readonly string[], isSecured: boolean): readonly string[] {
  const withScheme = (host: string): string => new URL(`${isSecured ? "https" : "http"}://${host}`).origin;
  return [
    ...new Set(endpoints.map((each) => (each.includes("://") ? each : each.replace(/^[^/]*/, withScheme)))),
  ];
}

/**
 * Default client addresses of `holdfast dev`. Used when no endpoint is configured. They have no scheme, so that an
 * access token is never sent in plaintext to whatever listens there.
 */
export const localEndpoints: readonly string[] = [7400, 7401, 7402].map((port) => `127.0.0.1:${port}`);

/** Returns true for the URLs of the default endpoints, also after `holdfast run` has passed them on. */
export function areDefaultEndpoints(urls: readonly string[]): boolean {
  return urls.length === localEndpoints.length && areLocalEndpoints(urls);
}

/** Returns true if `holdfast dev` would listen at all of these addresses, whatever their scheme. */
export function areLocalEndpoints(endpoints: readonly string[]): boolean {
  return endpoints.every((endpoint) => localEndpoints.includes(endpoint.replace(/^https?:\/\//, "")));
}
