/**
 * Checks the fenced resource (Guarantees §6, I11). Two rules apply regardless of client state. The resource
 * must not accept a stale fencing token. No accepted write may overwrite an update that the writer has not
 * read. The checker reads the resource's own log in order. Accesses by semaphore permit holders are ignored,
 * because those accesses have no defined order. A rejection is never a violation.
 */

import type { Checker, Finding, Use } from "./history.ts";
import { groupBy } from "./history-index.ts";

export const fencedRule = "I11-fenced";
export const lostUpdateRule = "I11-lost-update";

export const checkFenced: Checker = (history) => {
  const accepted = history.uses.filter(({ accepted: isAccepted, mode }) => isAccepted && mode !== "permits");
  return [...groupBy(accepted, ({ name }) => name).values()].flatMap(checkName);
};

/**
 * Checks tokens against the exclusive and shared high-water marks. Also checks that each write is based on a
 * read of the previous write.
 */
function checkName(uses: readonly Use[]): readonly Finding[] {
  const findings: Finding[] = [];
  let exclusiveMark = 0;
  let sharedMark = 0;
  let last: Use | undefined;
  for (const use of uses) {
    const { mode, fence } = use;
    const mark = mode === "exclusive" ? Math.max(exclusiveMark, sharedMark) : exclusiveMark;
    if (fence < mark) findings.push(finding(fencedRule, use, `it had already seen fence ${mark}`));
    if (mode === "shared") {
      sharedMark = Math.max(sharedMark, fence);
      continue;
    }
    exclusiveMark = Math.max(exclusiveMark, fence);
    if (last !== undefined && use.read !== last.wrote) {
      findings.push(
        finding(lostUpdateRule, use, `read ${use.read}, but ${last.client} had written ${last.wrote}`),
      );
    }
    last = use;
  }
  return findings;
}

function finding(rule: string, { client, name, mode, fence, at }: Use, problem: string): Finding {
  const detail = `${name} accepted ${client} at ${at} (${mode}, fence ${fence}): ${problem}`;
  return { rule, detail, operations: [] };
}
