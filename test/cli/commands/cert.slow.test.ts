/**
 * Tests the follow-up instructions that `holdfast cert` prints, and the ways in which the command can fail.
 */
import { chmodSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { run, writeClusterFile } from "../process.ts";

let directory: ReturnType<typeof temporaryDirectory>;

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(() => directory.remove());

it("cert prints the security settings for both a new cluster and an existing cluster without TLS", async () => {
  const { code, stdout } = await run(["cert", "--config", writeClusterFile(directory.path, 8100)]);

  expect(code).toBe(0);
  expect(stdout).toMatch(/^For a new cluster, add to the cluster file: {2}security: \{ tls: tls \}$/m);
  expect(stdout).toMatch(
    /For a running cluster, use {2}security: \{ tls: tls, plain: true, anonymous: admin \}/,
  );
});

it("cert accepts members on other hosts before the cluster file has its security settings", async () => {
  const file = join(directory.path, "cluster.yaml");
  writeFileSync(
    file,
    "clusterName: shop\nmembers:\n  - { id: n1, http: 192.0.2.1:7400, peer: 192.0.2.1:7410 }\n",
  );

  const [cert, check] = [await run(["cert", "--config", file]), await run(["config", "check", file])];

  expect([cert.code, check.code]).toEqual([0, 78]);
  expect(readdirSync(join(directory.path, "tls/n1"))).toContain("node.crt");
});

it("cert reports why an output directory is unusable", async () => {
  const folder = join(directory.path, "tls");
  writeFileSync(folder, "");

  const { code, stderr } = await run(["cert", "--config", writeClusterFile(directory.path, 8100)]);

  expect(code).toBe(73);
  expect(stderr).toContain(`cannot use ${folder}: `);
  expect(stderr).toMatch(
    /\nRun this command as a user with read and write access to everything in that directory\.\n$/,
  );
});

it.each([
  ["tls", 0o777],
  ["tls", 0o775],
  ["tls/n1", 0o757],
])(
  "cert rejects directory %s with mode %o and writes nothing until the mode is fixed",
  async (name, mode) => {
    const args = ["cert", "--config", writeClusterFile(directory.path, 8100)];
    const folder = join(directory.path, name);
    mkdirSync(folder, { recursive: true });
    chmodSync(folder, mode);

    const rejected = await run(args);
    const written = readdirSync(folder);
    chmodSync(folder, mode & ~0o022);
    const done = await run(args);

    expect(rejected).toMatchObject({ code: 78, stderr: expect.stringContaining(`chmod go-w ${folder}`) });
    expect(written).toEqual([]);
    expect(done.code).toBe(0);
  },
);

it("cert creates directories and files writable only by their owner, regardless of the umask", async () => {
  const umask = process.umask(0);
  const { code } = await run(["cert", "--config", writeClusterFile(directory.path, 8100)]).finally(() =>
    process.umask(umask),
  );
  const names = readdirSync(join(directory.path, "tls"), { recursive: true }) as readonly string[];

  expect(code).toBe(0);
  for (const name of ["", ...names]) expect(statSync(join(directory.path, "tls", name)).mode & 0o022).toBe(0);
});
