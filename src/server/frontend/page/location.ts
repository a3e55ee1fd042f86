/** Converts between the URL fragment and the page location to show. Pure. */
import type { Span } from "./time-axis.ts";

/** The period of a timeline. Without one, it shows the latest claims. */
export type TimeRange = { readonly lastMs: number } | Span;

/** A list of locks (`find`), jobs or sessions. */
export interface ListLocation<Kind = "find" | "jobs" | "sessions"> {
  readonly kind: Kind;
  /** The prefix of the names, which is empty for all names. */
  readonly text: string;
  /** The search field's text. */
  readonly contains?: string | undefined;
  readonly state?: string | undefined;
  /** Selects a later page. */
  readonly cursor?: string | undefined;
  readonly range?: TimeRange | undefined;
}

export type TimelineLocation =
  | ListLocation<"find">
  | { readonly kind: "lock" | "semaphore"; readonly name: string; readonly range?: TimeRange | undefined };

export type PageLocation =
  | { readonly kind: "overview" }
  | { readonly kind: "cluster" }
  | TimelineLocation
  | ListLocation<"jobs">
  | ListLocation<"sessions">
  | { readonly kind: "session"; readonly ref: string };

export const overview: PageLocation = { kind: "overview" };

const fragment =
  /^#([a-z]+=?)(.*?)(?:&contains=([^&]+))?(?:&state=([a-z]+))?(?:&cursor=([^&]+))?(?:&range=([\d-]+))?$/s;

/** Parses a URL fragment. `hash` may be any string, because users edit URLs. */
export function parseLocation(hash: string): PageLocation {
  const [, kind = "", written = "", contains, state, cursor, period] = fragment.exec(hash) ?? [];
  const text = decoded(written);
  const range = parseRange(period ?? "");
  if ((text === "") === kind.endsWith("=")) return overview;
  const list = { text, contains: contains && decoded(contains), state, cursor: cursor && decoded(cursor) };
  switch (kind) {
    case "all":
    case "find=":
      return { kind: "find", ...list, range };
    case "jobs":
    case "jobs=":
      return { kind: "jobs", ...list };
    case "sessions":
      return { kind, ...list };
    case "cluster":
      return { kind };
    case "lock=":
    case "semaphore=":
      return { kind: kind === "lock=" ? "lock" : "semaphore", name: text, range };
    default:
      return kind === "session=" && /^[0-9a-f]{16}$/.test(text) ? { kind: "session", ref: text } : overview;
  }
}

/** Parses a length, or a start and an end, in milliseconds. */
function parseRange(text: string): TimeRange | undefined {
  if (/^[1-9]\d{0,11}$/.test(text)) return { lastMs: Number(text) };
  const [, fromMs = 0, toMs = 0] = /^(\d{1,13})-(\d{1,13})$/.exec(text)?.map(Number) ?? [];
  return fromMs < toMs ? { fromMs, toMs } : undefined;
}

export function hashOf(location: PageLocation): string {
  switch (location.kind) {
    case "overview":
      return "#";
    case "cluster":
      return "#cluster";
    case "find":
    case "jobs":
    case "sessions": {
      const { kind, text, contains, state, cursor, range } = location;
      const list = text === "" ? kind.replace("find", "all") : `${kind}=${encodeURIComponent(text)}`;
      const filters = Object.entries({ contains, state, cursor }).map(([name, value]) =>
        value ? `&${name}=${encodeURIComponent(value)}` : "",
      );
      return `#${list}${filters.join("")}${formatRange(range)}`;
    }
    case "session":
      return `#session=${location.ref}`;
    default:
      return `#${location.kind}=${encodeURIComponent(location.name)}${formatRange(location.range)}`;
  }
}

function formatRange(range: TimeRange | undefined): string {
  if (range === undefined) return "";
  return `&range=${"lastMs" in range ? range.lastMs : `${range.fromMs}-${range.toMs}`}`;
}

/** Returns an empty string if the input is not valid percent-encoded UTF-8. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return "";
  }
}

/**
 * A claim in the history can also have names that the list does not include. Mirrors the server's
 * `createTextFilter`, which the browser cannot load.
 */
export function isInList({ text, contains = "" }: ListLocation, name: string): boolean {
  return name.startsWith(text) && name.toLowerCase().includes(contains.normalize("NFC").toLowerCase());
}
