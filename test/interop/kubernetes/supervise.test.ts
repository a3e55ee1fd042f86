/** Runs the members' command as PID 1. A script stands in for `holdfast`, so that a signal arrives at a known moment. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import { startFile } from "../../cli/process.ts";
import { root } from "../../support/root.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { canCreateHosts } from "../hosts.ts";

const { command } = parseAllDocuments(
  readFileSync(join(root, "docs/deploy/containers/kubernetes.yaml"), "utf8"),
)
  .map((document) => document.toJS())
  .find(({ kind }) => kind === "StatefulSet").spec.template.spec.containers[0];

function startContainer({ init = ":", server = "echo server" }) {
  const { path, remove } = temporaryDirectory();
  writeFileSync(join(path, "holdfast"), `#!/bin/sh\nif [ $1 = init ]; then ${init}; else ${server}; fi`, {
    mode: 0o755,
  });
  const container = startFile("unshare", ["--pid", "--kill-child", ...command], {
    environment: { PATH: `${path}:${process.env["PATH"]}`, HOLDFAST_DATA: path, HOLDFAST_ID: "holdfast-3" },
  });
  onTestFinished(() => {
    container.child.kill("SIGKILL");
    remove();
  });
  const { pid } = container;
  const signal = (name: string): void => {
    const first = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"), 10);
    process.kill(first, name);
  };
  return { ...container, signal };
}

describe.skipIf(!canCreateHosts)("a member's container", () => {
  it("finishes `init` after a TERM, but starts no node", async () => {
    const container = startContainer({ init: "echo started; cat; echo finished" });
    await container.waitForOutput("stdout", /started/);

    container.signal("SIGTERM");
    container.child.stdin?.end();

    expect(await container.ended).toMatchObject({ code: 0, stdout: "started\nfinished\n" });
  });

  it("stops a node that has no signal handler yet", async () => {
    const container = startContainer({ server: "echo started; exec sleep infinity" });
    await container.waitForOutput("stdout", /started/);

    container.signal("SIGTERM");

    expect(await container.ended).toMatchObject({ code: 143 });
  });

  it("forwards HUP and TERM, and waits for the node's exit code", async () => {
    const container = startContainer({
      server:
        "trap 'echo reloaded' HUP; trap 'sleep 0.1; exit 7' TERM; echo started; while :; do sleep 0.05; done",
    });
    await container.waitForOutput("stdout", /started/);

    container.signal("SIGHUP");
    await container.waitForOutput("stdout", /reloaded/);
    container.signal("SIGTERM");

    expect(await container.ended).toMatchObject({ code: 7 });
  });

  it.each([
    [{ init: "exit 73" }, 73, ""],
    [{ server: "echo server; exit 78" }, 78, "server\n"],
  ])("exits without a retry after %j", async (scripts, code, stdout) => {
    expect(await startContainer(scripts).ended).toMatchObject({ code, stdout });
  });

  it.each([
    ["was removed", "exit 72", /delete the PVC data-holdfast-3/],
    ["is too late to bootstrap", "touch $HOLDFAST_DATA/CLUSTER-EXISTS; exit 78", /Retrying in 20 s/],
  ])("keeps running until a TERM if the node %s", async (_, server, message) => {
    const container = startContainer({ server });
    await container.waitForOutput("stderr", message);

    container.signal("SIGTERM");

    expect([0, 143]).toContain((await container.ended).code);
  });
});
