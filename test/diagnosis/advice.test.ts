import { describe, it } from "vitest";
import { testSeed as seed } from "../support/seed.ts";
import { followAdvice } from "./advice.ts";
import {
  fullTokens,
  hiddenChain,
  memberIncidents,
  quotaIncidents,
  runIncidents,
  waitIncidents,
} from "./advice-incidents.ts";

describe(`following the advice of why (seed ${seed})`, () => {
  const all = {
    ...runIncidents,
    ...waitIncidents,
    "chain to an unreadable lock": hiddenChain,
    ...quotaIncidents,
    tokens: fullTokens,
    ...memberIncidents,
  };

  it.each(Object.entries(all))("ends the incident and harms no bystander: %s", (_, incident) =>
    followAdvice(incident, { seed }),
  );

  it.each(Object.entries(quotaIncidents))("works with the last suggestion first: %s", (_, incident) =>
    followAdvice(incident, { seed: seed + 1, isReversed: true }),
  );
});
