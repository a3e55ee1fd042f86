// `npm run conformance -- …` translates its options for vitest.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const usage = `npm run conformance -- [options]

  --client NAME     test only this client of the repository, such as Python
  --driver COMMAND  test your own client, through a driver (test/conformance/README.md)
  --only PATTERN    run only the scenarios whose title matches
  --gate            omit the costly scenarios, the seeded bugs, the example client and kazoo
`;

function parse() {
  const text = { type: "string" };
  const flag = { type: "boolean" };
  try {
    return parseArgs({ options: { client: text, driver: text, only: text, gate: flag, help: flag } }).values;
  } catch (error) {
    process.stderr.write(`conformance: ${error.message}\n\n${usage}`);
    return process.exit(64);
  }
}

const { client, driver, only, gate, help } = parse();
if (help) process.stdout.write(usage);
else {
  const vitest = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url));
  const filter = only === undefined ? [] : ["--testNamePattern", only, "--hideSkippedTests"];
  const args = [vitest, "run", "--config", "test/conformance/vitest.config.ts", ...filter];
  const env = {
    ...process.env,
    CONFORMANCE_CLIENT: client,
    CONFORMANCE_DRIVER: driver,
    CONFORMANCE_GATE: gate,
  };
  process.exitCode = spawnSync(process.execPath, args, { env, stdio: "inherit" }).status ?? 1;
}
