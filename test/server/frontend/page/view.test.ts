/** Tests the status page's views, including the counts that they show for lists truncated by the API. */
import { expect, it } from "vitest";
import type { ClusterView, HolderView, LockView, NotedView, SessionView } from "../../../../src/api/types.ts";
import { hashOf, type PageLocation, parseLocation } from "../../../../src/server/frontend/page/location.ts";
import type { PageContent } from "../../../../src/server/frontend/page/model.ts";
import { htmlOf, part } from "../../../../src/server/frontend/page/vdom.ts";
import { pageOf } from "../../../../src/server/frontend/page/view.ts";

const cluster: ClusterView = {
  node: "n1",
  term: 1,
  leader: "n1",
  members: [{ id: "n1", incarnation: "0", role: "leader", state: "up" }],
  configuration: { index: 1, phase: "at-rest", committed: true, quorum: 1 },
  clusterTimeMs: 0,
  revision: 1,
  counts: { sessions: 1_234, claimsHeld: 0, claimsWaiting: 0, locks: 0, semaphores: 0, logBytes: 0 },
};

/** Renders the page and strips the tags. */
function textOf(
  location: PageLocation,
  found: PageContent,
  more: { readonly leader?: undefined } = {},
): string {
  const seen = { location, cluster: { ...cluster, ...more } as ClusterView, scope: ["*"], found };
  return htmlOf(part("body", {}, pageOf({ seen, at: "" }))).replace(/<[^>]*>/g, "");
}

function sharedBy(count: number): LockView {
  const holders = Array.from({ length: count }, (_, at): HolderView => {
    const sessionRef = String(at).padStart(16, "0");
    return { claimId: `c${at}`, sessionRef, label: "", fence: at, heldMs: 0, metadata: {} };
  });
  return { lock: "a", state: "held", mode: "shared", holders, queueLength: 0, revision: 1 };
}

it("the status page gives no exact holder count when the list may be truncated", () => {
  const found = (count: number): string =>
    textOf({ kind: "find", text: "a" }, { kind: "names", items: [sharedBy(count)], isAll: true });
  const detail = (count: number): string =>
    textOf({ kind: "lock", name: "a" }, { kind: "name", item: sharedBy(count) });

  expect(found(99)).toContain("session 0000000000000000 and 98 more");
  expect(found(100)).toContain("session 0000000000000000 and others, 100 or more in total");
  expect(detail(99)).not.toContain("or more");
  expect(detail(100)).toContain("Held by 100 or more (showing 100)");
});

it("the status page's revoke command for a shared lock requires choosing a holder", () => {
  const text = textOf({ kind: "lock", name: "a" }, { kind: "name", item: sharedBy(2) });

  expect(text).toContain("holdfast revoke a --fence FENCE ");
});

it("the status page does not take an empty later page for an empty list", () => {
  const later = { text: "", cursor: "next" };

  const locks = textOf({ kind: "find", ...later }, { kind: "names", items: [], isAll: true });
  const sessions = textOf({ kind: "sessions", ...later }, { kind: "sessions", sessions: { items: [] } });

  expect(locks).toContain("No locks or semaphores on this page.");
  expect(sessions).toContain("No sessions on this page.");
});

it("the status page marks a truncated session list", () => {
  const session = {
    sessionRef: "0000000000000000",
    label: "",
    ttlMs: 9_000,
    expiresInMs: 9_000,
  } as SessionView;

  expect(
    textOf(
      { kind: "sessions", text: "" },
      { kind: "sessions", sessions: { items: [session], cursor: "next" } },
    ),
  ).toContain("This is one page of a longer list. More sessions");
});

it("the status page marks a truncated longest-held list, and shows a hint when nothing is held", () => {
  const textWith = (held: readonly LockView[]): string =>
    textOf({ kind: "overview" }, { kind: "overview", held, waited: [] });

  expect(textWith(Array(20).fill(sharedBy(1)))).toContain("Longest holds (first 20)");
  expect(textWith([sharedBy(1)])).not.toMatch(/Longest \w+ \(first|holdfast run/);
  expect(textWith([])).toContain("holdfast run demo -- sleep 60");
});

it("the status page lists locks in lock-delay, and hides the section when there are none", () => {
  const lock: LockView = {
    lock: "job",
    state: "delayed",
    holders: [],
    queueLength: 0,
    availableInMs: 14_000,
    revision: 1,
  };
  const textWith = (closed: readonly LockView[]): string =>
    textOf({ kind: "overview" }, { kind: "overview", held: [], waited: [], closed });

  expect(textWith([lock])).toMatch(/In lock-delay after the holder was lost.*job ?available in 14 s/s);
  expect(textWith([])).not.toContain("In lock-delay after");
});

it("the status page attributes the delay after a clean release to the minimum hold time, not to a lost holder", () => {
  const delayedLock = (reason: string): LockView => ({
    lock: `after-${reason}`,
    state: "delayed",
    holders: [],
    queueLength: 0,
    availableInMs: 57_400,
    delayedBy: { claimId: "c", sessionRef: "3f9a", label: "ann\u202e", reason },
    revision: 1,
  });
  const overview = (...reasons: readonly string[]): string => {
    const closed = reasons.map(delayedLock);
    return textOf({ kind: "overview" }, { kind: "overview", held: [], waited: [], closed });
  };
  const detail = (reason: string): string =>
    textOf({ kind: "lock", name: "a" }, { kind: "name", item: delayedLock(reason) });

  expect(overview("released", "session-closed")).not.toContain("In lock-delay after");
  expect(overview("released", "session-expired")).toMatch(
    /In lock-delay after the holder was lost.*after-session-expired/s,
  );
  expect(overview("released", "session-expired")).not.toContain("after-released");
  for (const reason of ["released", "session-closed"])
    expect(detail(reason)).toContain("available in 57 s: minimum hold time set by annU+202E (--at-least)");
  expect(detail("session-expired")).toContain(
    "available in 57 s: in lock-delay, because the last holder may still be running",
  );
});

it("the status page shows no lease countdown while there is no leader", () => {
  const session = {
    sessionRef: "0000000000000000",
    label: "",
    ttlMs: 15_000,
    expiresInMs: 14_000,
    createdAt: "",
    metadata: {},
  } as SessionView;
  const pages = (more: { readonly leader?: undefined }): readonly string[] => [
    textOf(
      { kind: "sessions", text: "" },
      { kind: "sessions", sessions: { items: [session], cursor: "next" } },
      more,
    ),
    textOf({ kind: "session", ref: session.sessionRef }, { kind: "session", session }, more),
  ];

  for (const text of pages({})) expect(text).toMatch(/14 s ?of 15 s/);
  for (const text of pages({ leader: undefined }))
    expect(text).toMatch(/– ?of 15 s, cannot be renewed without a leader/);
});

it("the status page shows a lock's note (HTML-escaped) and the note's author", () => {
  const item: LockView = {
    lock: "job",
    state: "free",
    holders: [],
    queueLength: 0,
    revision: 9,
    note: "row <b>5000</b>",
  };
  const noted: NotedView = {
    revision: 8,
    at: "2026-12-24T05:00:00.000Z",
    state: "noted",
    resources: [{ lock: "job", mode: "exclusive" }],
    note: "row",
    label: "ann",
    fence: 1,
    claimId: "c",
    sessionRef: "0",
  };
  const shown = textOf({ kind: "lock", name: "job" }, { kind: "name", item, changes: [noted] });

  expect(shown).toContain("Note for the next holder: row &lt;b&gt;5000&lt;/b&gt;");
  expect(shown).toMatch(/ann.*wrote the note/);
});

it.each([
  "#all",
  "#all&range=3600000",
  "#find=a%2F&cursor=YQ&range=1-2",
  "#jobs",
  "#jobs&cursor=MmE",
  "#lock=a%26state%3Dheld&range=5",
  "#semaphore=a",
  "#session=0123456789abcdef",
  "#jobs=cron%2F&contains=a%26b&state=failing",
  "#sessions&contains=web",
  "#cluster",
])("the status page has a view at %s", (hash) => {
  expect(hashOf(parseLocation(hash))).toBe(hash);
});

it("the status page groups names by their next directory, and claims nothing about a truncated list", () => {
  const items = ["a/b/1", "a/b/2", "a/c/1"].map((lock) => ({ ...sharedBy(1), lock }));

  const text = textOf({ kind: "find", text: "a/" }, { kind: "names", items, isAll: false, latest: [] });

  expect(text.match(/a\/[bc]\/\d?/g)).toEqual(["a/b/", "a/b/1", "a/b/2", "a/c/1"]);
  expect(text).toContain("Idle (incomplete)");
  expect(text).not.toContain("No other name");
});
