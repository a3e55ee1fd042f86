/**
 * Gives every fast-check property the same seed. This makes failures reproducible and prevents random
 * failures on unrelated changes. `FC_SEED` overrides the seed.
 */
import fc from "fast-check";

fc.configureGlobal({ seed: Number(process.env["FC_SEED"] ?? 1) });
