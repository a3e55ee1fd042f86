import { expect, it } from "vitest";
import { findDiscrepancy, type WatcherLog } from "./watchers.ts";

const logOf = (revisions: readonly number[], gaps: WatcherLog["gaps"] = []): WatcherLog => ({
  changes: revisions.map((revision) => ({ revision, claimId: "c", state: "held" })),
  gaps,
});

it("comparing two watchers' logs detects missed, duplicated and reordered changes", () => {
  expect(findDiscrepancy([logOf([1, 2, 3, 9]), logOf([1, 2, 3, 9])])).toBeUndefined();
  expect(findDiscrepancy([logOf([1, 3, 9]), logOf([1, 2, 3, 9])])).toMatchInlineSnapshot(
    `"the first watcher received 3 c held, the second 2 c held"`,
  );
  expect(findDiscrepancy([logOf([1, 2, 3, 9]), logOf([1, 2, 9])])).toMatchInlineSnapshot(
    `"the first watcher received 3 c held, the second nothing more"`,
  );
  expect(findDiscrepancy([logOf([1, 2, 2, 9]), logOf([1, 2, 2, 9])])).toMatchInlineSnapshot(
    `"a change was delivered twice"`,
  );
  expect(findDiscrepancy([logOf([2, 1, 9]), logOf([1, 2, 9])])).toMatchInlineSnapshot(
    `"1 c held came after 2 c held"`,
  );
});

it("comparing two watchers' logs tolerates a reported gap and a watcher that stopped earlier", () => {
  expect(
    findDiscrepancy([logOf([1, 5, 9], [{ after: 1, upTo: 4 }]), logOf([1, 2, 3, 5, 9])]),
  ).toBeUndefined();
  expect(findDiscrepancy([logOf([1, 2, 3]), logOf([1, 2, 3, 5, 9])])).toBeUndefined();
});
