/**
 * `npm run clients` runs third-party clients and tools against a cluster. These tests are not part of
 * `npm test`, because the tools must be installed first.
 */
import { systemProjectWith } from "../support/system-project.ts";

export default systemProjectWith({
  name: "clients",
  include: ["test/interop/**/*.test.ts"],
  reporters: ["default", "./test/support/reporter.ts"],
  globalSetup: ["./test/interop/install.ts"],
  // Some of these tests download packages, which may need the host's extra CAs.
  env: {},
  maxWorkers: 1,
});
