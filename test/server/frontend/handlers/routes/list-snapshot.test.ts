/** A list that takes several time slices still shows the state at a single revision: the last one. */
import fc from "fast-check";
import { afterEach, expect, it, vi } from "vitest";
import { compareStrings } from "../../../../../src/base/order.ts";
import { createContext } from "../../../../../src/server/frontend/handlers/context.ts";
import { immediateQueue } from "../../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { dispatchLocal } from "../../../../../src/server/frontend/handlers/local.ts";
import { lockStateOf } from "../../../../../src/server/frontend/handlers/render/resource-views.ts";
import { defaultLimits } from "../../../../../src/server/frontend/listener/limits.ts";
import { Changes } from "../../../../../src/server/node/change-feed.ts";
import { TestMachine } from "../../../../core/locks/test-machine.ts";
import { check } from "../../../../support/prop.ts";
import { optionsFor, stubNode } from "../../harness.ts";

afterEach(() => void vi.restoreAllMocks());

const count = 4_000;
const operation = fc.tuple(fc.constantFrom("acquire", "release", "revoke"), fc.nat(count + 500));

it("a list of locks that change between its time slices equals the state when it responds", () => {
  // Every step of the scan uses up a time slice.
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => (nowMs += 10));
  check(
    fc.property(
      fc.constantFrom("held", "delayed"),
      fc.constantFrom(0, 2_000, 3_990),
      fc.array(fc.array(operation, { minLength: 100, maxLength: 300 }), { minLength: 3, maxLength: 3 }),
      (wanted, idleEntries, rounds) => {
        const machine = new TestMachine({}, true, { idleEntries });
        machine.checksEach = false;
        machine.raiseVersion();
        machine.open("s", { lockDelayMs: 5_000 });
        // A fifth of the names match the prefix, so that all of them fit on one page.
        const nameOf = (i: number): string => `${i % 5 === 0 ? "a" : "b"}/${i}`;
        for (let i = 0; i < count; i++) machine.acquire("s", `c${i}`, { lock: nameOf(i) });
        const { state } = machine;
        const changes = new Changes(state.revision);
        const node = stubNode({
          changes,
          staleView: () => ({ state, clusterTimeMs: state.now, revision: state.revision }),
        });
        const pauses: (() => void)[] = [];
        const after = (_: number, run: () => void) => {
          pauses.push(run);
          return () => {};
        };
        const context = createContext(
          optionsFor(node),
          defaultLimits,
          { after, randomHex: () => "" },
          immediateQueue,
        );
        let listed: string[] | undefined;
        const target = `/v1/locks?prefix=a/&state=${wanted}&limit=1000&consistency=stale`;
        const identify = () => ({ caller: { grants: [{ role: "admin", names: "*" }] } }) as const;

        dispatchLocal(
          context,
          { id: "1", method: "GET", target, headers: {}, body: undefined, identify },
          (_s, _h, body) => {
            listed = JSON.parse(body as string).items.map(({ lock }: { lock: string }) => lock);
          },
        );
        let slices = 0;
        for (; listed === undefined; slices++) {
          for (const [kind, i] of rounds[slices] ?? []) {
            if (kind === "acquire") machine.acquire("s", `again${i}`, { lock: nameOf(i) });
            else if (kind === "release") machine.release("s", `c${i}`);
            else machine.revoke(`c${i}`, 0);
            changes.note(state.revision, 0, machine.changes);
          }
          (pauses.shift() as () => void)();
        }

        const expected = [...state.resources.values((name) => name.startsWith("a/"))]
          .filter((lock) => lock.kind === "lock" && lockStateOf(lock, state.now) === wanted)
          .map(({ name }) => name);
        expect(listed).toEqual(expected.sort(compareStrings));
        if (wanted === "held") expect(slices).toBeGreaterThan(0);
      },
    ),
    40,
    12,
  );
});
