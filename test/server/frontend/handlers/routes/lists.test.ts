import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { allNames, type Caller } from "../../../../../src/api/access.ts";
import { compareStrings } from "../../../../../src/base/order.ts";
import type { ReadableState } from "../../../../../src/core/locks/records.ts";
import { lockRecord } from "../../../../../src/core/locks/resources.ts";
import { createContext } from "../../../../../src/server/frontend/handlers/context.ts";
import { ClientConnection, Exchange } from "../../../../../src/server/frontend/handlers/exchange.ts";
import { PageKeys } from "../../../../../src/server/frontend/handlers/render/pagination.ts";
import { listLocks } from "../../../../../src/server/frontend/handlers/routes/resource-lists.ts";
import { defaultLimits } from "../../../../../src/server/frontend/listener/limits.ts";
import { scaled } from "../../../../support/scale.ts";
import { optionsFor, stubNode } from "../../harness.ts";

describe("pagination", () => {
  it("yields every item of a collection exactly once, in order", () => {
    fc.assert(
      fc.property(
        fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 60 }),
        fc.integer({ min: 1, max: 7 }),
        (keys, limit) => {
          const shown: string[] = [];
          let after: string | undefined;
          do {
            const found = new PageKeys({ after, limit });
            for (const key of [...keys, ...keys.slice(0, 9)]) found.add(key);
            const { keys: items, hasMore } = found.page();
            expect(items.length).toBeLessThanOrEqual(limit);
            shown.push(...items);
            after = hasMore ? items.at(-1) : undefined;
          } while (after !== undefined);

          expect(shown).toEqual(keys.toSorted(compareStrings));
        },
      ),
      { numRuns: scaled(500, 100) },
    );
  });
});

const admin: Caller = { grants: [{ role: "admin", names: allNames }] };

/** Creates a list handler over a stubbed resource table, with manually controlled pauses. */
function createLister(resources: Partial<ReadableState["resources"]>) {
  const lock = lockRecord("app/a", { revision: 3, exclusiveMark: 0, sharedMark: 0 });
  const { state, ...view } = stubNode().staleView();
  const node = stubNode({
    staleView: () => ({
      ...view,
      state: { ...state, resources: { ...state.resources, get: () => lock, ...resources } },
    }),
  });
  const pauses: (() => void)[] = [];
  const after = (_: number, run: () => void): (() => void) => {
    pauses.push(run);
    return () => undefined;
  };
  const context = createContext(optionsFor(node), defaultLimits, { after, randomHex: () => "" });
  const responses: string[] = [];
  return {
    pauses,
    responses,
    list(id: string, caller = admin): Exchange {
      const request = {
        id,
        headers: {},
        query: { consistency: "stale" } as const,
        body: {},
        caller,
        validateRequest: () => undefined,
      };
      const respond = (status: number, _: unknown, body: unknown): void =>
        void responses.push(`${id} ${status} ${String(body)}`);
      const from = { request, respond, connection: new ClientConnection() };
      const exchange = new Exchange(context, from, {
        id: "list-locks",
        node,
        target: "/v1/locks",
        param: "",
      });
      listLocks(exchange);
      return exchange;
    },
  };
}

describe("a lock list request", () => {
  it("does not scan the table for a caller whose read permission covers only exact names", () => {
    const { responses, list } = createLister({
      busy: () => {
        throw new Error("unexpected full scan");
      },
    });

    list("1", { grants: ["app/a", "app/a"].map((names) => ({ role: "acquire", names })) });

    expect(responses).toEqual([
      expect.stringMatching(/^1 200 \{"items":\[\{"lock":"app\/a"[^[]*\[\][^[]*\]\}$/),
    ]);
  });

  it("is delayed after a slow scan, and is dropped if its client disconnects", () => {
    let searches = 0;
    const { responses, pauses, list } = createLister({
      busy: () => {
        searches++;
        const startMs = performance.now();
        while (performance.now() - startMs < 5);
        return [];
      },
    });

    list("1");
    list("2");
    list("3").handleHangUp();
    list("4");
    const before = [...responses];
    while (pauses.length > 0) pauses.shift()?.();

    expect(before).toEqual(['1 200 {"items":[]}']);
    expect(responses.slice(1)).toEqual(['2 200 {"items":[]}', '4 200 {"items":[]}']);
    expect(searches).toBe(3);
  });
});
