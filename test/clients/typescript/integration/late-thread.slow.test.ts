/** On a host that is short of CPU time, the renewal thread can take seconds to start. */
import { afterEach, expect, it } from "vitest";
import { endAll, startFile } from "../../../cli/process.ts";
import { root } from "../../../support/root.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();

afterEach(() => endAll());

/** Runs `work` with a 3 s TTL. The renewal thread loads its code only after `startThread()`. */
function runWithLateThread(work: string) {
  const code = `import threads from "node:worker_threads";
    import { syncBuiltinESMExports } from "node:module";
    import { setTimeout as sleep } from "node:timers/promises";
    const gate = new Int32Array(new SharedArrayBuffer(4));
    const startThread = () => (Atomics.store(gate, 0, 1), Atomics.notify(gate, 0));
    const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    const script = 'const { gate, file } = require("node:worker_threads").workerData; Atomics.wait(gate, 0, 0); import(file);';
    threads.Worker = class extends threads.Worker {
      constructor(file, options) {
        super(script, { ...options, eval: true, workerData: { gate, file: file.href } });
      }
    };
    syncBuiltinESMExports();
    const { createHoldfast } = await import("holdfast");
    const holdfast = createHoldfast({ ttlMs: 3000 });
    const lock = await holdfast.lock("a");
    ${work}
    console.log(lock.isHeld);
    await lock.release();`;
  const environment = { HOLDFAST_ENDPOINTS: setup.server.url };
  return startFile(process.execPath, ["--input-type=module", "-e", code], { cwd: root, environment }).ended;
}

// thread-keeper.test.ts has the other cases, in virtual time.
it("keeps the lock if the event loop is blocked as a late thread starts", async () => {
  const ran = await runWithLateThread("await sleep(4000); startThread(); block(4000);");

  expect(ran).toMatchObject({ code: 0, stdout: "true\n" });
});
