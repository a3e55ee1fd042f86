import { it } from "vitest";
import { expectTrueDiagnosis, kinds } from "./incidents.ts";

const pairs = kinds.flatMap((first, i) => kinds.slice(i + 1).map((second) => [first, second]));

it.each(pairs.map((chosen, seed) => [chosen.join(", "), chosen, seed] as const))(
  "the diagnosis is true for: %s",
  (_, chosen, seed) => expectTrueDiagnosis(chosen, seed),
);
