/** Tests the renewal thread in processes that preload modules, or in which it cannot run. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, it } from "vitest";
import { endAll, startFile } from "../../../cli/process.ts";
import { root } from "../../../support/root.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();
const directory = temporaryDirectory();

afterEach(() => endAll());

afterAll(() => directory.remove());

/** Runs `code`. In it, `workers` lists the threads, each of which first runs `prologue`. */
function runProgram(code: string, { flags = [] as readonly string[], nodeOptions = "", prologue = "" } = {}) {
  const program = `import threads from "node:worker_threads";
    import { once } from "node:events";
    import { syncBuiltinESMExports } from "node:module";
    const workers = [];
    threads.Worker = class extends threads.Worker {
      constructor(file, options) {
        super(${JSON.stringify(prologue)} + ";import(" + JSON.stringify(file.href) + ")", { ...options, eval: true });
        workers.push(this);
      }
    };
    syncBuiltinESMExports();
    const { createHoldfast } = await import("holdfast");
    const withLock = (options, work) => {
      const holdfast = createHoldfast(options);
      return holdfast.withLock("a", work).finally(() => holdfast.close());
    };
    ${code}`;
  const environment = { HOLDFAST_ENDPOINTS: setup.server.url, NODE_OPTIONS: nodeOptions };
  const args = [...flags, "--input-type=module", "-e", program];
  return startFile(process.execPath, args, { cwd: root, environment }).ended;
}

const warningsIn = (stderr: string): number => stderr.split("HoldfastWarning").length - 1;

it("the thread skips the preloads in NODE_OPTIONS, but sees a later access token", async () => {
  const preload = join(directory.path, "main only.cjs");
  writeFileSync(preload, 'if (!require("node:worker_threads").isMainThread) throw new Error("port in use");');
  const nodeOptions = `--require "${preload}"`;
  const prologue = `const timer = setInterval(() => {
    if (process.env.HOLDFAST_TOKEN) require("node:worker_threads").parentPort.postMessage(process.env.HOLDFAST_TOKEN);
  }, 10)`;

  const ran = await runProgram(
    `await withLock({}, async () => {
      workers[0].ref();
      process.env.HOLDFAST_TOKEN = "hft_new";
      console.log(...(await once(workers[0], "message")), process.env.NODE_OPTIONS);
      delete process.env.HOLDFAST_TOKEN;
    });`,
    { nodeOptions, prologue },
  );

  expect(ran).toMatchObject({ code: 0, stdout: `hft_new ${nodeOptions}\n`, stderr: "" });
});

it.each(['throw new Error("crash")', "process.exit(0)"])(
  "the client warns once if its threads end with `%s`",
  async (prologue) => {
    const { code, stderr } = await runProgram(
      "for (const i of [0, 1]) await withLock({}, () => workers[i].threadId < 0 || new Promise((resolve) => workers[i].on('exit', resolve)));",
      { prologue },
    );

    expect([code, warningsIn(stderr)]).toEqual([0, 1]);
  },
);

it.each([
  ["{}", 1],
  ["{ maxStallMs: 0 }", 0],
])("with %s and no permission to start threads, the client emits %i warnings", async (options, count) => {
  const allowed = process.allowedNodeEnvironmentFlags;
  const flags = [
    allowed.has("--permission") ? "--permission" : "--experimental-permission",
    "--allow-fs-read=*",
    ...(allowed.has("--allow-net") ? ["--allow-net"] : []),
  ];

  const { code, stderr } = await runProgram(`for (const _ of [0, 1]) await withLock(${options}, () => {});`, {
    flags,
  });

  expect([code, warningsIn(stderr)]).toEqual([0, count]);
});
