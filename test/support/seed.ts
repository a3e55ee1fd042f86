/**
 * Gives every fast-check property the same seed, so that failures are reproducible and tests do not fail at
 * random on an unrelated change. `FC_SEED` overrides the seed.
 */
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["FC_SEED"] ?? 1) });
