/** If an application never calls `close`, the client keeps the process alive only while a lock is held. */
import { afterEach, expect, it } from "vitest";
import { endAll, type RunningProcess, startFile } from "../../../cli/process.ts";
import { root } from "../../../support/root.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();

afterEach(() => endAll());

function program(work: string, options: string): RunningProcess {
  const code = `import { createHoldfast } from "holdfast";
    const holdfast = createHoldfast(${options});
    ${work}
    console.log("done");`;
  const environment = { HOLDFAST_ENDPOINTS: setup.server.url };
  return startFile(process.execPath, ["--input-type=module", "-e", code], { cwd: root, environment });
}

it.each([
  ["with the renewal thread", "{}"],
  ["without the renewal thread", "{ maxStallMs: 0 }"],
  ["as a named holder", '{ as: "release 42" }'],
])("the process exits once all locks are released, %s", async (_, options) => {
  const ran = await program('await holdfast.withLock("a", () => undefined);', options).ended;
  expect(ran).toMatchObject({ code: 0, stdout: "done\n" });
});

it("the process exits after `close`, and warns about the lock that it leaves to expire", async () => {
  const ran = await program('await holdfast.lock("a"); await holdfast.close();', "{ ttlMs: 600_000 }").ended;

  expect(ran).toMatchObject({ code: 0, stderr: expect.stringContaining("HoldfastWarning") });
  expect(setup.server.node.staleView().state.heldCount).toBe(1);
});

it("the process stays alive and keeps its lock while the lock is held", async () => {
  const running = program('await holdfast.lock("a");', "{ ttlMs: 3000 }");
  await running.waitForOutput("stdout", /done/);
  const ended = running.ended.then(() => "ended");
  const later = new Promise((resolve) => setTimeout(resolve, 4_000, "lives"));

  expect(await Promise.race([ended, later])).toBe("lives");
  expect(setup.server.node.staleView().state.resources.get("a")).toMatchObject({ mode: "exclusive" });
});
