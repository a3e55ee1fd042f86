/** Checks that an application's fake client still compiles. The type checker runs these assertions. */
import { expectTypeOf, test } from "vitest";
import type { Holdfast, OnceKey } from "../../src/index.ts";

test("a fake of `once` need not accept a schedule", () => {
  expectTypeOf<{ once(name: string, key: OnceKey): Promise<never> }>().toExtend<Pick<Holdfast, "once">>();
  expectTypeOf<{ once(name: string, key: string): Promise<never> }>().toExtend<Pick<Holdfast, "once">>();
});
