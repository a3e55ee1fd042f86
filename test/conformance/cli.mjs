// `npm run conformance -- …` translates its options for vitest.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const usage = `npm run conformance -- [options]

  --client NAME     test only this client of the repository, such as Python
  --driver COMMAND  test your own client, through a driver (test/conformance/README.md)
  --only PATTERN    run only the scenarios whose title matches
`;

function parse() {
  const text = { type: "string" };
  try {
    return parseArgs({ options: { client: text, driver: text, only: text, help: { type: "boolean" } } })
      .values;
  } catch (error) {
    process.stderr.write(`conformance: ${error.message}\n\n${usage}`);
    return process.exit(64);
  }
}

const { client, driver, only, help } = parse();
if (help) process.stdout.write(usage);
else {
  const vitest = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url));
  const filter = only === undefined ? [] : ["--testNamePattern", only, "--hideSkippedTests"];
  const args = [vitest, "run", "--config", "test/conformance/vitest.config.ts", ...filter];
  const env = { ...process.env, CONFORMANCE_CLIENT: client, CONFORMANCE_DRIVER: driver };
  process.exitCode = spawnSync(process.execPath, args, { env, stdio: "inherit" }).status ?? 1;
}
