/**
 * `npm run clients` runs third-party clients and tools against a cluster. These tests are not part of
 * `npm test`, because the tools must be installed first. `.ci/run clients` does both.
 */
import { projectOf } from "../support/project.ts";

export default projectOf("clients", {
  reporters: ["default", "./test/support/reporter.ts"],
  // Some of these tests download packages, which may need the host's extra CAs.
  env: {},
  maxWorkers: 2,
});
