/** The commands that the CLI's error messages recommend work. `test/e2e/limits.test.ts` runs those for limits. */
import { afterEach, beforeEach, expect, it } from "vitest";
import { firstToken, type ServerFixture, securedAccess, startServer } from "../server/frontend/harness.ts";
import { argumentsOf, spansIn } from "../support/manual.ts";
import { canRunInProcess } from "./in-process.ts";
import { run } from "./process.ts";

let server: ServerFixture;

beforeEach(async () => {
  server = await startServer({ http: { access: () => securedAccess }, settings: { defaultTtlMs: 600_000 } });
});
afterEach(() => server.close());

function cli(line: string, token = firstToken) {
  const args = argumentsOf(line);
  const environment = { HOLDFAST_ENDPOINTS: server.url, HOLDFAST_TOKEN: token };
  return run(args, { environment, inProcess: canRunInProcess(args) });
}

async function follow(message: string): Promise<void> {
  const commands = spansIn(message).filter((span) => span.startsWith("holdfast "));
  expect(commands, message).not.toEqual([]);
  for (const command of commands) {
    const line = command.replace("ROLE:NAMES", "read:x").replace("NAME", "x").replace(/ N$/, " 5");
    expect(await cli(line), line).toMatchObject({ code: 0 });
  }
}

const create = "semaphore set x --capacity 1";

it.each([
  ["a missing semaphore", [], "acquire x --ttl 1m --permits 2"],
  ["too many permits", [create], "acquire x --ttl 1m --permits 2"],
  ["another capacity", [create], "acquire x --ttl 1m --permits 2 --capacity 5"],
])("the advice for %s makes the command succeed", async (_, setup, line) => {
  for (const step of setup) await cli(`holdfast ${step}`);

  await follow((await cli(`holdfast ${line}`)).stderr);

  expect(await cli(`holdfast ${line}`)).toMatchObject({ code: 0 });
});

it("the advice for a missing permission makes the command succeed", async () => {
  const token = (await cli("holdfast token set x read:other")).stdout.trim();

  await follow((await cli("holdfast show x", token)).stderr);

  expect(await cli("holdfast show x", token)).toMatchObject({ code: 0 });
});

it.each([
  ["a semaphore that is not a lock", [create], "show x"],
  ["a lock that is not a semaphore", ["acquire x --ttl 1m"], "semaphore show x"],
  ["a semaphore in use", [create, "acquire x --ttl 1m --permits 1"], "semaphore delete x"],
  ["an unknown session", [], "session show 0123456789abcdef"],
  ["a deleted token's sessions", ["token set x read:x"], "token delete x"],
])("the advice for %s runs", async (_, setup, line) => {
  for (const step of setup) await cli(`holdfast ${step}`);

  const { stdout, stderr } = await cli(`holdfast ${line}`);

  await follow(stdout + stderr);
});
