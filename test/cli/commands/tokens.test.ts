/**
 * Tests `holdfast token` and `whoami`: where secrets are written, their file modes, and how permissions are
 * reported.
 */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { tokenBytes, tokenOf } from "../../../src/api/tokens.ts";
import { run } from "../process.ts";
import { createStub, type Stub } from "../stub.ts";

let folder: string;
let node: Stub;
let token: string | undefined;
/**
 * Name of the token whose secret is in the file, or undefined if the cluster does not recognize the secret.
 */
let bearer: string | undefined;
const secret = tokenOf(new Uint8Array(tokenBytes));

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-token-"));
  token = undefined;
  node = await createStub(({ url }) => {
    const grants = [{ role: "read", names: "*" }];
    if (url === "/v1/tokens") return { status: 200, body: { items: [{ name: "ci" }] } };
    if (url !== "/v1/whoami")
      return { status: 200, body: { name: "ci", grants, createdAt: "", revision: 1, token } };
    return bearer === undefined
      ? { status: 401, body: { code: "unauthenticated" } }
      : { status: 200, body: { name: bearer, grants, expiresAt: "2030-01-02T00:00:00.000Z" } };
  });
});

afterEach(async () => {
  await node.close();
  rmSync(folder, { recursive: true });
});

it("token set writes a new secret to the file with mode 0600, and warns if none was issued", async () => {
  const file = join(folder, "ci.token");
  writeFileSync(file, "old\n", { mode: 0o644 });
  const set = () => run(["token", "set", "ci", "read:*", "--to", file, "--endpoint", node.origin]);

  expect(await set()).toMatchObject({ code: 0, stderr: expect.stringContaining("was not written") });
  expect(readFileSync(file, "utf8")).toBe("old\n");
  token = "hft_new";
  expect(await set()).toMatchObject({ code: 0, stdout: "" });
  expect([readFileSync(file, "utf8"), statSync(file).mode & 0o777]).toEqual(["hft_new\n", 0o600]);
});

it("token set can be repeated while the file has the token's secret", async () => {
  const file = join(folder, "ci.token");
  writeFileSync(file, `${secret}\n`);
  bearer = "ci";

  expect(await run(["token", "set", "ci", "read:*", "--to", file, "--endpoint", node.origin])).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining("was not written"),
  });
});

const renew = (file: string) =>
  run(["token", "set", "ci", "--new-secret", "--to", file, "--endpoint", node.origin]);
const puts = () => node.requests.filter(({ method }) => method === "PUT");

it.each([
  ["of another token", "admin", /admin\.token contains token admin, not ci.*\n.*another file with --to/],
  ["of another cluster", undefined, /does not recognize.*\n.*another file with --to, or delete this file/],
])("token set changes nothing if the target file contains the secret %s", async (_, owner, message) => {
  const file = join(folder, "admin.token");
  writeFileSync(file, `${secret}\n`, { mode: 0o640 });
  [token, bearer] = ["hft_new", owner];

  const rejected = await renew(file);

  expect(rejected).toMatchObject({ code: 73, stdout: "" });
  expect(rejected.stderr).toMatch(message);
  expect([readFileSync(file, "utf8"), statSync(file).mode & 0o777, puts()]).toEqual([
    `${secret}\n`,
    0o640,
    [],
  ]);
});

it("token set overwrites a file that holds the same token's old secret", async () => {
  const file = join(folder, "ci.token");
  writeFileSync(file, `${secret}\n`);
  [token, bearer] = ["hft_new", "ci"];

  expect(await renew(file)).toMatchObject({ code: 0 });
  expect(readFileSync(file, "utf8")).toBe("hft_new\n");
});

it.each(["nowhere/ci.token", "."])("token set changes nothing if %s cannot be written", async (path) => {
  const rejected = await renew(join(folder, path));

  expect(rejected.code).toBe(73);
  expect(rejected.stderr).toMatch(/cannot write .*\nNothing was changed\. Choose another file/);
  expect(puts()).toEqual([]);
});

it("token set warns that a role without a name pattern applies to all names", async () => {
  const set = (...grants: readonly string[]) =>
    run(["token", "set", "ci", ...grants, "--endpoint", node.origin]);

  expect((await set("acquire")).stderr).toMatchInlineSnapshot(`
    "role acquire was granted for all names: use acquire:billing/ to limit it to a prefix
    Token ci grants: read *. The secret is unchanged; rotate it with --new-secret.
    "
  `);
  expect((await set("acquire:ci/", "read:*")).stderr).not.toMatch(/granted for all/);
});

it("token delete rejects the initial admin token and explains how to replace it", async () => {
  const rejected = await run(["token", "delete", "admin", "--endpoint", node.origin]);

  expect([rejected.code, node.requests]).toEqual([1, []]);
  expect(rejected.stderr).toMatch(/initial admin token.*\n.*holdfast cert --config FILE --new-admin/);
});

it("whoami shows when the token expires", async () => {
  bearer = "ci";

  expect((await run(["whoami", "--endpoint", node.origin])).stdout).toMatch(/expires +2030-01-02T00:00:00/);
});

it("session kill --of-token repeats the request until no sessions are left, and reports the total", async () => {
  await node.close();
  node = await createStub((_, count) => ({
    status: 200,
    body: { name: "ci", ended: 3, left: 5 - count * 2.5 },
  }));
  const kill = (...more: readonly string[]) =>
    run(["session", "kill", "--of-token", "ci", "--reason", "seen", ...more, "--endpoint", node.origin]);

  const killed = await kill("-o", "json");

  expect(killed).toMatchObject({ code: 0, stdout: '{"name":"ci","ended":6,"left":0}\n' });
  expect(node.requests.map(({ method, url, body }) => `${method} ${url} ${body}`)).toEqual(
    Array(2).fill('POST /v1/tokens/ci:end-sessions {"reason":"seen"}'),
  );
  expect(await kill("0123456789abcdef")).toMatchObject({
    code: 64,
    stderr: expect.stringContaining("not both"),
  });
});

it("token set fails if it did not receive the secret of a new token", async () => {
  const result = await run([
    "token",
    "set",
    "new",
    "read:*",
    "--to",
    join(folder, "a"),
    "--endpoint",
    node.origin,
  ]);

  expect(result).toMatchObject({ code: 69, stderr: expect.stringContaining("--new-secret") });
});
