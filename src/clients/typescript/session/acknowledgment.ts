/**
 * Decides which ended holds a keepalive acknowledges. An acknowledgment ends the hand-back (Guarantees §4), so
 * one that is sent too early gives two holders. The cases are in test/conformance/rules/acknowledgments.json.
 */

export interface AcknowledgmentFacts {
  /** The previous result, or 0. */
  readonly seen: number;
  /** The revision of the keepalive response that lists `ended`. */
  readonly revision: number;
  readonly ended: readonly { readonly claimId: string; readonly revision: number }[];
  /** The IDs of the claims under which work may be running. */
  readonly inUse: ReadonlySet<string>;
  /** True if other processes use the session. This client cannot know that their work has stopped. */
  readonly isShared: boolean;
}

/** Returns the revision to send as `seen`. It covers every end up to that revision. */
export function nextSeen({ seen, revision, ended, inUse, isShared }: AcknowledgmentFacts): number {
  if (isShared) return seen;
  let [newest, limit] = [0, revision];
  for (const end of ended) {
    newest = Math.max(newest, end.revision);
    if (inUse.has(end.claimId)) limit = Math.min(limit, end.revision - 1);
  }
  return Math.max(seen, Math.min(newest, limit));
}
