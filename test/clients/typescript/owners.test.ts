import { AsyncLocalStorage } from "node:async_hooks";
import { afterEach, expect, it, vi } from "vitest";
import { Owners } from "../../../src/clients/typescript/owners.ts";

afterEach(() => vi.restoreAllMocks());

it("nested clients share one AsyncLocalStorage to track owners, since each extra instance slows down all promises", async () => {
  const run = vi.spyOn(AsyncLocalStorage.prototype, "run");
  const [one, two, idle] = [new Owners(), new Owners(), new Owners()];

  const ids = await one.run(one.create("outer"), () =>
    two.run(two.create("inner"), async () => [one, two, idle].map((client) => client.current()?.id)),
  );

  expect(ids).toEqual(["outer", "inner", undefined]);
  expect(new Set(run.mock.contexts).size).toBe(1);
});
