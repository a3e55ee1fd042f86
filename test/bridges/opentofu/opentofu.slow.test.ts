/** Sends the requests of the `http` backend to the bridge. test/interop/opentofu.test.ts uses the real tools. */
import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { endAll, run, start } from "../../cli/process.ts";
import { ClientProxy } from "../../conformance/proxy.ts";
import { startShortCluster } from "../../e2e/run-harness.ts";
import type { Cluster } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/wait.ts";

let cluster: Cluster;
let port: number;
let name: string;
let file: string;
let password: string;
let tests = 0;

const environment = () => ({ HOLDFAST_ENDPOINTS: cluster.urls.join() });
const holdfast = (...args: string[]) => run(args, { environment: environment() });

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
  mkdirSync(join(cluster.directory, "states"));
  [port = 0] = await freePorts(1);
  const args = ["bridge", "opentofu", join(cluster.directory, "states"), "--port", String(port)];
  await start(args, { environment: environment() }).waitForOutput("stdout", /serving/);
  password = readFileSync(join(cluster.directory, "states", "password"), "utf8").trim();
});

afterAll(async () => {
  await endAll();
  await cluster.destroy();
});

beforeEach(() => {
  name = `shop/${++tests}`;
  file = join(cluster.directory, "states", `shop%2F${tests}.tfstate`);
});

const basic = (secret: string) => ({ authorization: `Basic ${btoa(`holdfast:${secret}`)}` });

async function send(method: string, suffix = "", body?: string, headers = {}) {
  const response = await fetch(`http://127.0.0.1:${port}/${name}${suffix}`, {
    method,
    headers: { ...basic(password), ...headers },
    body: body ?? null,
  });
  return { status: response.status, text: await response.text() };
}

const info = (id: string) => JSON.stringify({ ID: `${id}-${tests}`, Who: `${id}@host` });
const lock = (id: string) => send("LOCK", "", info(id));
const unlock = (id: string) => send("UNLOCK", "", info(id));
const write = (id: string, state: string) => send("POST", `?ID=${id}-${tests}`, state);
const ok = { status: 200 };

async function apply(id: string, state: string): Promise<void> {
  expect([await lock(id), await write(id, state), await unlock(id)]).toMatchObject([ok, ok, ok]);
}

describe("the OpenTofu bridge", () => {
  it("is ready only while the cluster responds, and counts its requests", async () => {
    const proxy = await ClientProxy.start(cluster.urls);
    onTestFinished(() => proxy.close());
    const [own = 0] = await freePorts(1);
    const args = ["bridge", "opentofu", cluster.directory, "--port", String(own), "--monitor", "0"];
    const endpoints = cluster.urls.map((url) => proxy.urlOf(url)).join();
    const bridge = start(args, { environment: { HOLDFAST_ENDPOINTS: endpoints } });
    const [url] = /http:\S+/.exec(await bridge.waitForOutput("stderr", /http:\S+\n/)) ?? [];
    await fetch(`http://127.0.0.1:${own}/a`, { method: "LOCK" });
    await expect.poll(async () => (await fetch(`${url}/readyz`)).status).toBe(200);

    proxy.partition();

    expect((await fetch(`${url}/readyz`)).status).toBe(503);
    const metrics = await (await fetch(`${url}/metrics`)).text();
    for (const line of ["requests_total 1", "rejections_total 1", "failures_total 0"])
      expect(metrics).toContain(`\nholdfast_bridge_${line}\n`);
  });

  it("rejects every operation without the password", async () => {
    await lock("a");
    await write("a", "secret");

    for (const headers of [{ authorization: "" }, basic(""), basic(password.slice(1)), basic(`${password}0`)])
      expect([
        await send("GET", "", undefined, headers),
        await send("POST", `?ID=a-${tests}`, "{}", headers),
        await send("UNLOCK", "", info("a"), headers),
        await send("LOCK", "/other", info("b"), headers),
      ]).toMatchObject(Array(4).fill({ status: 401 }));

    expect([await send("GET"), await lock("b")]).toMatchObject([{ text: "secret" }, { status: 409 }]);
  });

  it("responds to a missing password with the remedy, without waiting for the body", async () => {
    const upload = request({ host: "127.0.0.1", port, method: "POST", headers: { "content-length": 1000 } });
    onTestFinished(() => void upload.destroy());
    upload.flushHeaders();

    const [response] = await once(upload, "response");

    expect(response).toMatchObject({
      statusCode: 401,
      headers: { "www-authenticate": 'Basic realm="holdfast"' },
    });
    const { Info } = JSON.parse((await response.toArray()).join(""));
    expect(Info.replace(cluster.directory, "")).toMatchInlineSnapshot(
      `"The password is missing or wrong. Run: export TF_HTTP_USERNAME=holdfast TF_HTTP_PASSWORD="$(cat '/states/password')""`,
    );
  });

  it("shares one private password with bridges that start with it, and does not print it", async () => {
    const directory = mkdtempSync(join(cluster.directory, "shared-"));
    const ports = await freePorts(2);
    const bridges = ports.map((own) =>
      start(["bridge", "opentofu", directory, "--port", String(own)], { environment: environment() }),
    );
    const outputs = await Promise.all(
      bridges.map((one) => one.waitForOutput("stdout", /TF_HTTP_PASSWORD.*\n/)),
    );
    const shared = readFileSync(join(directory, "password"), "utf8").trim();

    for (const own of ports)
      expect((await fetch(`http://127.0.0.1:${own}/${name}`, { headers: basic(shared) })).status).toBe(404);
    expect(shared).not.toBe(password);
    expect(outputs.join()).not.toContain(shared);
    expect(readdirSync(directory)).toEqual(["password"]);
    expect(statSync(join(directory, "password")).mode & 0o777).toBe(0o600);
  });

  it.each([
    ["empty", "\n", 0o600],
    ["readable by others", "secret", 0o644],
  ])("does not start if the password file is %s", async (_, contents, mode) => {
    const directory = mkdtempSync(join(cluster.directory, "unsafe-"));
    writeFileSync(join(directory, "password"), contents, { mode });

    const { code, stderr } = await holdfast("bridge", "opentofu", directory, "-o", "json");

    expect([code, JSON.parse(stderr).code]).toEqual([73, "password-file"]);
  });

  it("keeps one private copy of the previous state, through a retried write and a DELETE", async () => {
    for (const state of ["one", "two", "three", "three"]) await apply(state, state);

    expect((await send("DELETE")).status).toBe(400);

    const files = readdirSync(join(file, "..")).filter((one) => one.startsWith(`shop%2F${tests}.`));
    expect(files).toHaveLength(2);
    expect(
      [file, `${file}.old`].map((path) => [readFileSync(path, "utf8"), statSync(path).mode & 0o777]),
    ).toEqual([
      ["three", 0o600],
      ["two", 0o600],
    ]);
  });

  it("serves neither the password nor a previous state under any name", async () => {
    await apply("a", "one");
    await apply("b", "two");

    for (name of ["password", "password%00", `shop/${tests}.tfstate.old`, `shop%2F${tests}.tfstate.old`])
      expect([400, 404]).toContain((await send("GET")).status);
  });

  it("reports no state until the first write, even after a run that wrote nothing", async () => {
    expect([await lock("plan"), await unlock("plan"), await send("GET")]).toMatchObject([
      ok,
      ok,
      { status: 404 },
    ]);

    await apply("a", "one");

    expect(await send("GET")).toEqual({ status: 200, text: "one" });
  });

  it.each([
    ["missing", () => rmSync(file)],
    ["not the version", () => writeFileSync(file, "one")],
  ])("rejects reads and locks if the file is %s, until it is restored", async (problem, damage) => {
    await apply("a", "one");
    await apply("b", "two");
    damage();

    const rejected = { status: 409, text: expect.stringContaining(problem) };
    expect([await send("GET"), await lock("c")]).toEqual([rejected, rejected]);

    writeFileSync(file, "two");
    await apply("d", "three");
  });

  it("accepts the folder as it is once the note is cleared", async () => {
    await apply("a", "one");
    writeFileSync(file, "older");

    await holdfast("run", `tofu/${name}`, "--", process.execPath, "bin/holdfast.js", "note", "");

    expect(await send("GET")).toEqual({ status: 200, text: "older" });
  });

  it("completes a write that was recorded in the cluster, and ignores one that was not", async () => {
    await apply("a", "two");
    renameSync(file, `${file}.new`);
    writeFileSync(file, "one");
    expect((await send("GET")).text).toBe("two");
    expect(readFileSync(`${file}.old`, "utf8")).toBe("one");

    writeFileSync(`${file}.new`, "three");
    expect((await send("GET")).text).toBe("two");
  });

  it("takes over a run that an earlier release has locked, but not with an empty folder", async () => {
    const note = [process.execPath, "bin/holdfast.js", "note", "1885627093090309"];
    await holdfast("run", `tofu/${name}`, "--as", `tofu a-${tests}`, "--ttl", "1m", "--", ...note);
    expect((await send("GET")).status).toBe(409);

    writeFileSync(file, "one");

    expect([await send("GET"), await write("a", "two"), await unlock("a")]).toMatchObject([
      { text: "one" },
      ok,
      ok,
    ]);
  });

  it("names the holder in a rejection, whether it is a run or not", async () => {
    await lock("a");
    expect(JSON.parse((await lock("b")).text)).toMatchObject({ ID: `a-${tests}`, Who: "a@host" });
    expect((await unlock("b")).status).toBe(409);
    await unlock("a");

    await holdfast("acquire", `tofu/${name}`, "--as", "freeze", "--ttl", "1m");

    expect(JSON.parse((await lock("b")).text)).toMatchObject({ ID: "freeze", Who: "freeze" });
  });

  it("rejects a write without a lock, after an unlock and after a revoke", async () => {
    await apply("a", "one");
    const statuses = [(await send("POST", "", "{}")).status, (await write("a", "late")).status];
    await lock("b");
    await holdfast("revoke", `tofu/${name}`, "--reason", "test");

    expect([...statuses, (await write("b", "late")).status]).toEqual([400, 409, 409]);
    expect(readFileSync(file, "utf8")).toBe("one");
    await unlock("b");
    // A revoke is followed by a lock-delay.
    await until(async () => (await lock("c")).status === 200);
  });

  it.each([
    ["POST /lock", "PUT", "DELETE /lock"],
    ["PUT /lock", "PATCH", "PUT /unlock"],
    ["POST ", "POST", "DELETE "],
    ["LOCK /mutex", "POST", "UNLOCK /mutex"],
  ])("locks with `%s`, writes with %s and unlocks with `%s`", async (locking, method, unlocking) => {
    const call = (line: string, id: string) => send(...(line.split(" ") as [string, string]), info(id));

    expect([
      await call(locking, "a"),
      await call(locking, "b"),
      await send(method, `?ID=a-${tests}`, "one"),
      await call(unlocking, "a"),
      await call(locking, "b"),
      await send("GET"),
    ]).toMatchObject([ok, { status: 409 }, ok, ok, ok, { text: "one" }]);
  });

  it("rejects web pages, damaged bodies, queries and invalid names", async () => {
    expect([
      await send("POST", "", info("a"), { origin: "https://example.com" }),
      await send("LOCK", "", info("a"), { "content-md5": "AAAA" }),
      await send("GET", "?env=dev"),
      await send("GET", "//"),
      await send("GET", "x".repeat(300)),
    ]).toMatchObject([403, 400, 400, 400, 400].map((status) => ({ status })));
  });

  it("does not start without its directory, or on a port that is in use", async () => {
    expect(await holdfast("bridge", "opentofu", join(cluster.directory, "typo"))).toMatchObject({ code: 73 });
    expect(await holdfast("bridge", "opentofu", cluster.directory, "--port", String(port))).toMatchObject({
      code: 71,
    });
  });
});
