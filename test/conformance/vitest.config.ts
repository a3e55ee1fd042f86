/** `npm run conformance` is not part of `npm test`, because it needs the other clients' languages. */
import { availableParallelism } from "node:os";
import { projectOf } from "../support/project.ts";

export default projectOf("conformance", {
  reporters: ["verbose", "./test/support/reporter.ts"],
  // Most scenarios wait for a lease to run out. More of them at once saturate slow CPUs, and lose short leases.
  // The gate omits those that need the most CPU time.
  maxConcurrency: (process.env["CONFORMANCE_GATE"] === undefined ? 3 : 4) * availableParallelism(),
});
