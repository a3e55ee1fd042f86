/** Converts between the URL fragment and the page location to show. Pure. */

export type PageLocation =
  | { readonly kind: "overview" }
  /** A search for names with the prefix `text`. */
  | { readonly kind: "find"; readonly text: string }
  | { readonly kind: "lock" | "semaphore"; readonly name: string }
  | { readonly kind: "session"; readonly ref: string };

export const overview: PageLocation = { kind: "overview" };

/** Parses a URL fragment. `hash` may be any string, because users edit URLs. */
export function parseLocation(hash: string): PageLocation {
  const [, kind, written = ""] = /^#(find|lock|semaphore|session)=(.*)$/s.exec(hash) ?? [];
  const text = decoded(written);
  if (text === "") return overview;
  if (kind === "find") return { kind, text };
  if (kind === "lock" || kind === "semaphore") return { kind, name: text };
  return kind === "session" && /^[0-9a-f]{16}$/.test(text) ? { kind, ref: text } : overview;
}

export function hashOf(location: PageLocation): string {
  switch (location.kind) {
    case "overview":
      return "#";
    case "find":
      return `#find=${encodeURIComponent(location.text)}`;
    case "session":
      return `#session=${location.ref}`;
    default:
      return `#${location.kind}=${encodeURIComponent(location.name)}`;
  }
}

/** Returns an empty string if the input is not valid percent-encoded UTF-8. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return "";
  }
}
