/**
 * Runs the commands in docs/operations/security.md verbatim: they secure a cluster and acquire a lock from
 * each kind of client.
 */
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { freePorts } from "../support/ports.ts";
import { program, root } from "../support/root.ts";

/** A lock holder, and a protected resource that knows only the cluster's public keys. */
const guarded = `
  import { readFileSync } from "node:fs";
  import { createHoldfast } from "holdfast";
  import { createFenceGuard, createMemoryFenceStore } from "holdfast/fencing";
  const guard = createFenceGuard({ store: createMemoryFenceStore(), keys: readFileSync("tls/sequencer.pub", "utf8") });
  const holdfast = createHoldfast();
  await holdfast.withLock("app/db", async (lock) => {
    const signed = await guard.use("app/db", await lock.signedSequencer(), () => "in");
    const unsigned = await guard.use("app/db", lock.sequencer, () => "in").catch(({ code }) => code);
    console.log("signed: " + signed + ", unsigned: " + unsigned);
  });
  await holdfast.close();`;

it("the commands in docs/operations/security.md create a secured cluster and acquire a lock in four ways", async () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-secure-"));
  const [http = 0, ...others] = await freePorts(6);
  const all = [http, ...others];
  const members = ["n1", "n2", "n3"].map(
    (id, i) => `  - { id: ${id}, http: 127.0.0.1:${all[i]}, peer: 127.0.0.1:${all[i + 3]} }`,
  );
  writeFileSync(
    join(directory, "cluster.yaml"),
    ["clusterName: closed", "members:", ...members, ""].join("\n"),
  );
  // Simulate `npm install`.
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(root, join(directory, "node_modules/holdfast"));
  mkdirSync(join(directory, "bin"));
  const command = `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`;
  writeFileSync(join(directory, "bin/holdfast"), command, { mode: 0o755 });
  const page = readFileSync(join(root, "docs/operations/security.md"), "utf8");
  const [setup = "", usage = ""] = [...page.matchAll(/```sh\n([\s\S]*?)```/g)].map(([, block]) => block);
  const script = [
    'PATH="$PWD/bin:$PATH"',
    // Simulate `pip install`.
    `export PYTHONPATH='${join(root, "src/clients/python")}'`,
    "umask 022",
    "trap 'kill $(jobs -p); wait' EXIT",
    setup,
    // Run the usage commands twice, as if pasted twice.
    ...[usage, usage].map((lines) => lines.replaceAll("https://127.0.0.1:7400", `https://127.0.0.1:${http}`)),
    `node --input-type=module -e '${guarded}'`,
    // Check the file modes directly, because the private test directory would mask overly permissive files.
    // In any other directory, the modes determine who can read a stored token.
    "echo files with tokens: $(grep -rlI hft_ --exclude-dir=node_modules . | xargs stat -c %a:%n | sort)",
  ].join("\n");

  try {
    const { stdout } = await promisify(execFile)("bash", ["-ec", script], { cwd: directory });

    const held = stdout.match(
      /"lock":"app\/curl"|held by (a command|a program, fence \d+|Python, fence \d+)$/gm,
    );
    expect(held, stdout).toHaveLength(8);
    const withTokens = "600:./app.header 600:./app.token 600:./tls/admin.token 600:./tls/curl";
    expect(stdout).toContain(`files with tokens: ${withTokens}\n`);
    expect(stdout).toMatch(/signed: in, unsigned: malformed/);
    for (const id of ["n1", "n2", "n3"])
      expect(readFileSync(join(directory, `${id}.log`), "utf8")).toMatch(/listening/);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
