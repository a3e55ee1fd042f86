/** Converts between the URL fragment and the page location to show. Pure. */
import type { Span } from "./time-axis.ts";

/** The period of a timeline. Without one, it shows the latest claims. */
export type TimeRange = { readonly lastMs: number } | Span;

export type TimelineLocation = (
  | /**
   * The names with the prefix `text`, which is empty for all names. `cursor` selects a later page of the
   * locks in use.
   */
  { readonly kind: "find"; readonly text: string; readonly cursor?: string | undefined }
  | { readonly kind: "lock" | "semaphore"; readonly name: string }
) & { readonly range?: TimeRange | undefined };

export type PageLocation =
  | { readonly kind: "overview" }
  | TimelineLocation
  | { readonly kind: "jobs"; readonly cursor?: string | undefined }
  | { readonly kind: "session"; readonly ref: string };

export const overview: PageLocation = { kind: "overview" };

/** Parses a URL fragment. `hash` may be any string, because users edit URLs. */
export function parseLocation(hash: string): PageLocation {
  const jobs = /^#jobs(?:&cursor=([\w-]+))?$/.exec(hash);
  if (jobs !== null) return { kind: "jobs", cursor: jobs[1] };
  const [, kind, written = "", cursor, period] =
    /^#(all|find=|lock=|semaphore=|session=)(.*?)(?:&cursor=([^&]+))?(?:&range=([\d-]+))?$/s.exec(hash) ?? [];
  const text = decoded(written);
  const range = parseRange(period ?? "");
  if ((text === "") !== (kind === "all")) return overview;
  if (kind === "all" || kind === "find=")
    return {
      kind: "find",
      text,
      ...(cursor !== undefined && { cursor: decoded(cursor) }),
      ...(range && { range }),
    };
  if (kind === "lock=" || kind === "semaphore=")
    return { kind: kind === "lock=" ? "lock" : "semaphore", name: text, ...(range && { range }) };
  return kind === "session=" && /^[0-9a-f]{16}$/.test(text) ? { kind: "session", ref: text } : overview;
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
    case "find": {
      const { text, cursor, range } = location;
      const page = cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`;
      return `${text === "" ? "#all" : `#find=${encodeURIComponent(text)}`}${page}${formatRange(range)}`;
    }
    case "jobs":
      return location.cursor === undefined ? "#jobs" : `#jobs&cursor=${location.cursor}`;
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
