/** A token file on a hung mount must not block either thread. A FIFO stands in for it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { startFile } from "../../../cli/process.ts";
import { root } from "../../../support/root.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();

it("acquires and keeps a lock although its token file blocks before the renewal thread starts", async () => {
  const directory = temporaryDirectory();
  const file = join(directory.path, "token");
  writeFileSync(file, "hft_unused");
  const code = `import { execSync } from "node:child_process";
    import { createHoldfast } from "holdfast";
    const holdfast = createHoldfast({ ttlMs: 6000 });
    execSync('rm "$HOLDFAST_TOKEN_FILE"; mkfifo "$HOLDFAST_TOKEN_FILE"');
    const lock = await holdfast.lock("a");
    execSync("sleep 6");
    console.log(lock.isHeld);`;
  const environment = { HOLDFAST_ENDPOINTS: setup.server.url, HOLDFAST_TOKEN_FILE: file };
  const running = startFile(process.execPath, ["--input-type=module", "-e", code], {
    cwd: root,
    environment,
  });
  onTestFinished(() => {
    running.child.kill("SIGKILL");
    directory.remove();
  });

  expect(await running.waitForOutput("stdout", /\n/)).toBe("true\n");
});
