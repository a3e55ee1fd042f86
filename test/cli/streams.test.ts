/** Tests how commands behave when they cannot write to stdout. */
import { existsSync } from "node:fs";
import { afterAll, expect, it } from "vitest";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { commandLine, startFile } from "./process.ts";

const directory = temporaryDirectory();
afterAll(() => directory.remove());

const help = commandLine(["run", "--help"]);
const shell = (line: string) => startFile("/bin/sh", ["-c", line], { cwd: directory.path }).ended;
const failed = { code: 70, stderr: expect.stringMatching(/^holdfast: cannot write to stdout/) };

it.skipIf(!existsSync("/dev/full"))("a command fails if stdout is on a full disk", async () => {
  expect(await shell(`${help} > /dev/full`)).toMatchObject(failed);
});

it.skipIf(!existsSync("/dev/full"))("`mcp`, which queues its output, fails on a full disk too", async () => {
  const ping = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "ping" });

  const ended = await shell(`echo '${ping}' | ${commandLine(["mcp"])} > /dev/full`);

  expect(ended).toMatchObject({ code: 70, stderr: expect.stringContaining("cannot write to stdout") });
});

it("a command fails if it can write only part of its output", async () => {
  expect(await shell(`ulimit -f 1; ${help} > out`)).toMatchObject(failed);
});
