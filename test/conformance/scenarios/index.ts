import type { Scenario } from "../scene.ts";
import { addresses } from "./addresses.ts";
import { budgets } from "./budgets.ts";
import { callQueue } from "./call-queue.ts";
import { cluster } from "./cluster.ts";
import { concurrency } from "./concurrency.ts";
import { credentials } from "./credentials.ts";
import { defaultEndpoints } from "./default-endpoints.ts";
import { divide } from "./divide.ts";
import { features } from "./features.ts";
import { input } from "./input.ts";
import { inspection } from "./inspection.ts";
import { loss } from "./loss.ts";
import { lostResponses } from "./lost-responses.ts";
import { measuring } from "./measuring.ts";
import { otherClusters } from "./other-clusters.ts";
import { outages } from "./outages.ts";
import { outcomes } from "./outcomes.ts";
import { overload } from "./overload.ts";
import { proxies } from "./proxies.ts";
import { randomCalls } from "./random-calls.ts";
import { resends } from "./resends.ts";
import { restarts } from "./restarts.ts";
import { shutdown } from "./shutdown.ts";
import { timeLimits } from "./time-limits.ts";

export const scenarios: readonly Scenario[] = [
  ...outages,
  ...defaultEndpoints,
  ...proxies,
  ...cluster,
  ...budgets,
  ...resends,
  ...otherClusters,
  ...overload,
  ...callQueue,
  ...addresses,
  ...restarts,
  ...shutdown,
  ...loss,
  ...lostResponses,
  ...concurrency,
  ...randomCalls,
  ...timeLimits,
  ...features,
  ...divide,
  ...outcomes,
  ...inspection,
  ...measuring,
  ...input,
  ...credentials,
];
