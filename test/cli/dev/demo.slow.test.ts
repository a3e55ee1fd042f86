/** `holdfast dev --demo`, as a newcomer sees it through `why`, `show` and `jobs`. */
import { expect, it, onTestFinished } from "vitest";
import { holdfast } from "../../support/cluster.ts";
import { freeBase } from "../../support/ports.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { endAll, start } from "../process.ts";

it("the demo has a failing job, whose cause `why` names", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  onTestFinished(() => endAll());
  const port = await freeBase();
  const dev = start(["dev", "--demo", "--nodes", "1", "--port", `${port}`, "--data", directory.path]);
  await dev.waitForOutput("stdout", /The demo is running/);
  const cli = async (...args: string[]) => (await holdfast(args, [`http://127.0.0.1:${port}`])).stdout;

  await expect
    .poll(() => cli("why"), { timeout: 60_000 })
    .toMatch(/cron\/backup is failing.*No space left on device/s);

  expect(JSON.parse(await cli("why", "cron/backup", "-o", "json"))).toMatchObject({
    kind: "job",
    state: "failing",
  });
  expect(JSON.parse(await cli("why", "pool/exports", "-o", "json"))).toMatchObject({ kind: "semaphore" });
  expect(await cli("why", "leader/mailer")).toContain("The holder is alive");
  expect(await cli("show", "cron/backup")).toContain("\njob\n  cron/backup is failing");
  dev.child.kill("SIGTERM");
  expect((await dev.ended).code).toBe(0);
});
