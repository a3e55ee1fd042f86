import { it } from "vitest";
import { expectTrueDiagnosis, kinds } from "./incidents.ts";

const cases = [[], ...kinds.map((kind) => [kind]), kinds];

it.each(cases.map((chosen, seed) => [chosen.join(", ") || "no incident", chosen, seed] as const))(
  "the diagnosis is true for: %s",
  (_, chosen, seed) => expectTrueDiagnosis(chosen, seed),
);
