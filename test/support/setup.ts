/** Runs before every test file. */
import fc from "fast-check";
import { testSeed } from "./seed.ts";

// Shrinking a long history can take hours, and vitest's timeout cannot interrupt synchronous code.
fc.configureGlobal({ seed: testSeed, interruptAfterTimeLimit: 300_000, markInterruptAsFailure: true });
