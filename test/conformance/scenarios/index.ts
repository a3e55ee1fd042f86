import type { Scenario } from "../scene.ts";
import { cluster } from "./cluster.ts";
import { concurrency } from "./concurrency.ts";
import { features } from "./features.ts";
import { input } from "./input.ts";
import { loss } from "./loss.ts";
import { lostResponses } from "./lost-responses.ts";

/** The slowest groups come first, so that the others run while they wait. */
export const scenarios: readonly Scenario[] = [
  ...cluster,
  ...loss,
  ...lostResponses,
  ...concurrency,
  ...features,
  ...input,
];
