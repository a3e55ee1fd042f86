/** A sample of the component runs that `npm run sim` includes in each seed. */
import { expect, it } from "vitest";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { runComponent } from "./components.ts";

it.each(["proxy-link", "elections"] as const)("the %s runs violate no rule", (component) => {
  for (const seed of testSeeds(scaled(100)))
    expect(runComponent(component, seed)?.message, `seed ${seed}`).toBeUndefined();
});
