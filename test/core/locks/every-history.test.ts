import { expect, it } from "vitest";
import { isExhaustive } from "../../support/scale.ts";
import { playEveryHistory } from "./every-history.ts";

it("the lock machine matches its model in every history of three commands (four in a deep run)", {
  timeout: 600_000,
}, () => {
  const length = isExhaustive ? 4 : 3;
  expect(playEveryHistory(length)).toBeGreaterThan(10 ** length / 4);
});
