/**
 * Tests running child processes one after another, with or without a helper shell. Covers the children's
 * messages, exit status and cleanup.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { type ProcessExit, ProcessStarter } from "../../../src/server/snapshots/process-starter.ts";
import { isAlive } from "../../cli/process.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";

/** Reports its PID, echoes messages, and exits on request or when the parent disconnects. */
const script = `
  process.on("disconnect", () => process.exit(0));
  process.on("message", ({ end, words }) => {
    if (words !== undefined) return process.send({ heard: words });
    process.stderr.write("last words");
    if (typeof end === "string") process.kill(process.pid, end);
    else process.send({ ends: true, much: "x".repeat(200000) }, () => process.exit(end));
  });
  process.send({ pid: process.pid });
`;
const directory = temporaryDirectory();
const file = join(directory.path, "program.mjs");
writeFileSync(file, script);
afterAll(() => directory.remove());

const starters: ProcessStarter[] = [];
afterEach(async () => {
  for (const starter of starters.splice(0)) await starter.stop();
});

interface ChildMessage {
  readonly pid?: number;
  readonly heard?: string;
  readonly ends?: boolean;
}

interface Watched {
  readonly messages: ChildMessage[];
  readonly ends: ProcessExit[];
  pid(): Promise<number>;
}

function run(starter: ProcessStarter): Watched {
  const messages: ChildMessage[] = [];
  const ends: ProcessExit[] = [];
  starter.run({
    onMessage: (message) => messages.push(message as ChildMessage),
    ended: (end) => ends.push(end),
  });
  const pid = async (): Promise<number> => {
    await until(() => messages.length > 0);
    return messages[0]?.pid ?? 0;
  };
  return { messages, ends, pid };
}

describe.each([
  ["the process starter with a shell", true],
  ["the process starter without a shell", false],
])("%s", (_what, hasShell) => {
  function starter(): ProcessStarter {
    const one = new ProcessStarter(file, () => undefined, hasShell);
    starters.push(one);
    return one;
  }

  it("advises a restart if an upgrade removed the script", async () => {
    const one = new ProcessStarter(join(directory.path, "replaced.mjs"), () => undefined, hasShell);
    starters.push(one);

    const { ends } = run(one);
    await until(() => ends.length > 0);

    expect(ends).toEqual([
      expect.objectContaining({ isClean: false, stderrTail: expect.stringContaining("restart the node") }),
    ]);
  });

  it("runs children in sequence and reports each exit after that child's last message", async () => {
    const one = starter();
    for (const words of ["first", "second", "third"]) {
      const { messages, ends, pid } = run(one);
      await pid();
      one.send({ words });
      one.send({ end: 0 });
      await until(() => ends.length > 0);

      expect(ends).toEqual([{ isClean: true, why: "0", stderrTail: "last words" }]);
      expect(messages.map(({ heard, ends: isLast }) => heard ?? isLast)).toEqual([undefined, words, true]);
    }
  });

  it("reports an unclean exit and can run the next child", async () => {
    const one = starter();
    for (const [end, why] of [
      [3, "3"],
      ["SIGKILL", "SIGKILL"],
    ] as const) {
      const { ends, pid } = run(one);
      await pid();
      one.send({ end });
      await until(() => ends.length > 0);
      expect(ends).toEqual([{ isClean: false, why, stderrTail: "last words" }]);
    }
  });

  it("stops a running child without reporting its exit, and can run the next one", async () => {
    const one = starter();
    const { ends, pid } = run(one);
    const first = await pid();
    await one.stop();
    await until(() => !isAlive(first));
    const next = run(one);

    expect(await next.pid()).not.toBe(first);
    expect(ends).toEqual([]);
  });
});

it("the process starter respawns its helper shell if the shell is killed while idle or while running a child", async () => {
  const shells: number[] = [];
  const one = new ProcessStarter(file, (pid) => shells.push(pid ?? 0), true);
  starters.push(one);
  process.kill(shells[0] ?? 0, "SIGKILL");
  await until(() => !isAlive(shells[0] ?? 0));

  const { ends, pid } = run(one);
  await pid();
  process.kill(-(shells[1] ?? 0), "SIGKILL");
  await until(() => ends.length > 0);

  expect(ends).toMatchObject([{ isClean: false, why: "SIGKILL" }]);
  expect(shells.length).toBe(2);
  await run(one).pid();
});

it("the process starter throws on the first run if no process can be spawned", () => {
  // No operating system accepts a NUL in an argument.
  const one = new ProcessStarter("a\0b", () => undefined, true);
  expect(() => run(one)).toThrow("null bytes");
});
