/**
 * Tests named holders: the `--as` option of `acquire`, `run` and `release` (Guarantees §9). Runs real
 * processes against a real cluster.
 */
import { once } from "node:events";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createHoldfast, type Holdfast, type HoldfastOptions, NotAcquiredError } from "../../src/index.ts";
import { type CliResult, start } from "../cli/process.ts";
import { ClientProxy } from "../conformance/proxy.ts";
import type { Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";
import { createTools, eventNames, eventOf, startShortCluster } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const { run, lock, request, name } = tools;

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
});

afterEach(() => tools.clean());

afterAll(() => cluster.destroy());

function command(...args: readonly string[]): Promise<CliResult> {
  return start([...args, "--endpoint", cluster.urls.join(",")]).ended;
}

async function holderOf(lockName: string): Promise<Readonly<Record<string, unknown>> | undefined> {
  const { holders } = await lock(lockName);
  return (holders as readonly Readonly<Record<string, unknown>>[])[0];
}

test("three jobs share one lock as a named holder, and no other client can acquire it between jobs", async () => {
  const [lockName, release] = [name(), `release ${name()}`];

  const first = await command("acquire", lockName, "--as", release, "--ttl", "1m", "--wait", "1m");
  const between = await command("acquire", lockName, "-n", "--ttl", "15s");
  const second = await run([lockName, "--as", release, "--", "echo", "migrated"]).ended;
  const after = await holderOf(lockName);
  const last = await command("release", "--as", release);
  const again = await command("release", "--as", release);

  expect([first, between, second, last, again].map(({ code }) => code)).toEqual([0, 75, 0, 0, 0]);
  expect(first.stderr).toContain(`holdfast release --as '${release}'`);
  expect(second.stdout).toBe("migrated\n");
  expect(eventNames(second)).toContain("covered");
  expect(after).toMatchObject({ label: release, owner: release });
  expect(await lock(lockName)).toMatchObject({ state: "free" });
});

test("jobs of a named holder share its semaphore slot if it holds one, and otherwise get separate slots", async () => {
  const [phones, holder] = [name(), name()];
  const job = (line: string) =>
    run([phones, "--slots", "1", "--capacity", "2", "--as", holder, "-c", line]).ended;
  const inner = `'${process.execPath}' '${join(root, "bin/holdfast.js")}' run ${phones} --slots 1 --as ${holder} -c 'echo $HOLDFAST_SLOT'`;

  const each = await job(`echo $HOLDFAST_SLOT; ${inner}`);
  const after = await request("GET", `/v1/semaphores/${phones}`);
  await command("acquire", phones, "--slots", "1", "--capacity", "2", "--as", holder, "--ttl", "1m");
  const shared = await job(`echo $HOLDFAST_SLOT; ${inner}`);

  expect([each.stdout, after.status, shared.stdout]).toEqual(["0\n1\n", 404, "0\n0\n"]);
  await command("release", "--as", holder);
});

test("overlapping jobs of a named holder keep the lock when the first of them ends", async () => {
  const [lockName, holder] = [name(), name()];
  const job = (seconds: string) =>
    run([lockName, "--as", holder, "--ttl", "1m", "--", "sleep", seconds]).ended;

  const long = job("1.5");
  const short = await job("0.1");
  const between = await command("acquire", lockName, "-n", "--ttl", "15s");
  const ended = await long;
  const after = await command("acquire", lockName, "-n", "--ttl", "15s");
  await command("release", "--as", holder);

  expect([short, between, ended, after].map(({ code }) => code)).toEqual([0, 75, 0, 75]);
  expect([short, ended].filter((result) => eventNames(result).includes("kept"))).toHaveLength(1);
  expect(await lock(lockName)).toMatchObject({ state: "free" });
});

test("after a named holder loses a lock, its later jobs exit with 90 until `release --as` acknowledges the loss", async () => {
  const [lockName, holder] = [name(), name()];
  await command("acquire", lockName, "--as", holder, "--ttl", "1m", "--lock-delay", "0");
  const held = await holderOf(lockName);
  await request("POST", `/v1/sessions/${String(held?.["sessionRef"])}:kill`, {
    reason: "stuck",
    holderIsGone: true,
  });

  const rejected = await run([lockName, "--as", holder, "--", "echo", "ran"]).ended;
  const acknowledged = await command("release", "--as", holder);
  const result = await run([lockName, "--as", holder, "--", "echo", "ran"]).ended;

  expect([rejected.code, rejected.stdout, acknowledged.code, result.code, result.stdout]).toEqual([
    90,
    "",
    90,
    0,
    "ran\n",
  ]);
  expect(eventOf(rejected, "failed")?.["text"]).toMatch(
    /lost its locks \(session killed\); other clients may have acquired them since\n.*release --as/,
  );
});

test("a named holder's max-hold expiry is reported once, to the next job that requests that lock", async () => {
  const [lockName, holder] = [name(), name()];
  await command(
    "acquire",
    lockName,
    "--as",
    holder,
    "--ttl",
    "1m",
    "--max-hold",
    "100ms",
    "--lock-delay",
    "0",
  );
  await expect.poll(async () => (await lock(lockName))["state"]).not.toBe("held");

  const jobs = [
    await run([name(), "--as", holder, "--", "true"]).ended,
    await run([lockName, "--as", holder, "--", "true"]).ended,
    await run([lockName, "--as", holder, "--", "true"]).ended,
  ];

  expect(jobs.map(({ code }) => code)).toEqual([0, 90, 0]);
  expect(eventOf(jobs[1] as CliResult, "failed")?.["text"]).toContain(`${lockName} was lost (max-hold)`);
});

describe("library clients with the same named holder", () => {
  const clients: Holdfast[] = [];
  function namedClient(as: string, options: HoldfastOptions = {}): Holdfast {
    const client = createHoldfast({ endpoints: cluster.urls, as, ttlMs: 60_000, lockDelayMs: 0, ...options });
    clients.push(client);
    return client;
  }

  afterEach(() => Promise.all(clients.splice(0).map((client) => client.close())));

  test("share one lock, which stays held until one of them calls releaseAll", async () => {
    const [lockName, as] = [name(), name()];
    const [first, second] = [namedClient(as), namedClient(as)];
    const fences = [await first.withLock(lockName, (held) => held.fence)];
    const between = await lock(lockName);
    await first.close();
    fences.push(await second.withLock([lockName], (held) => second.withLock(lockName, () => held.fence)));
    const rejected = await command("acquire", lockName, "-n", "--ttl", "15s");
    await second.releaseAll();
    await second.releaseAll();

    expect(between).toMatchObject({ state: "held", holders: [{ owner: as, label: as }] });
    expect(fences).toEqual([fences[0], fences[0]]);
    expect([rejected.code, (await lock(lockName))["state"]]).toEqual([75, "free"]);
    await expect(second.withLock(lockName, () => "again")).resolves.toBe("again");
  });

  test("wait for a lock with individual timeouts, and then share one claim", async () => {
    const [lockName, as] = [name(), name()];
    const other = createHoldfast({ endpoints: cluster.urls });
    clients.push(other);
    const theirs = await other.lock(lockName);
    const ours = [namedClient(as), namedClient(as)].map((client) => client.lock(lockName));
    const impatient = namedClient(as).lock(lockName, { waitMs: 100 });

    await expect(impatient).rejects.toBeInstanceOf(NotAcquiredError);
    await theirs.release();
    const [one, two] = await Promise.all(ours);

    expect(one?.claimId).toBe(two?.claimId);
  });

  test("can acquire other locks while one of them waits, and releaseAll cancels the wait", async () => {
    const [busy, free, as] = [name(), name(), name()];
    const other = createHoldfast({ endpoints: cluster.urls });
    clients.push(other);
    const theirs = await other.lock(busy);
    const waiting = namedClient(as)
      .lock(busy)
      .catch((error: unknown) => error);
    await expect.poll(async () => (await lock(busy))["queueLength"]).toBe(1);

    expect(await namedClient(as).withLock(free, { waitMs: 0 }, () => "worked")).toBe("worked");
    await namedClient(as).releaseAll();

    expect(await waiting).toMatchObject({ name: "NotAcquiredError", reason: "session-closed" });
    await theirs.release();
    expect(await lock(busy)).toMatchObject({ state: "free" });
  });

  test("get separate slots from withPermits, unless the named holder already holds a slot", async () => {
    const [phones, as] = [name(), name()];
    const slots = { capacity: 3, slots: true, waitMs: 0 } as const;
    const [one, two] = [namedClient(as), namedClient(as)].map((client) => client.semaphore(phones, slots));
    const slotsOf = (semaphore = one, inner = two) =>
      semaphore?.withPermits(async (mine) => [
        mine.slots,
        await inner?.withPermits(async (theirs) => theirs.slots),
      ]);

    expect(await slotsOf()).toEqual([[0], [1]]);
    expect((await request("GET", `/v1/semaphores/${phones}`)).status).toBe(404);
    await two?.acquire();
    expect(await slotsOf()).toEqual([[0], [0]]);
  });

  test("are notified once of a lost lock, regardless of which client lost it", async () => {
    const [lockName, as] = [name(), name()];
    const first = namedClient(as);
    const work = first.withLock(lockName, { maxHoldMs: 100 }, async ({ signal }) => once(signal, "abort"));
    await expect(work).rejects.toMatchObject({ code: "lock-lost", reason: "max-hold" });
    await expect(first.withLock(lockName, () => 1)).resolves.toBe(1);
    await first.releaseAll();

    await first.lock(lockName, { maxHoldMs: 100 });
    await first.close();
    await expect.poll(async () => (await lock(lockName))["state"]).not.toBe("held");
    const second = namedClient(as);

    await expect(second.lock(name())).resolves.toBeDefined();
    await expect(second.lock(lockName)).rejects.toMatchObject({ lock: lockName, reason: "max-hold" });
    await expect(second.lock(lockName)).resolves.toBeDefined();
  });

  test("do not share a hold again after reporting that its maxHoldMs has elapsed", async () => {
    const proxy = await ClientProxy.start(cluster.urls);
    onTestFinished(() => proxy.close());
    const client = namedClient(name(), { endpoints: cluster.urls.map((url) => proxy.urlOf(url)) });
    const lockName = name();
    await client.lock(name());

    // The client counts from when it sent the request, so a delayed request makes it give up before the cluster.
    proxy.partition();
    setTimeout(() => proxy.heal(), 60);
    const lost = await client.lock(lockName, { maxHoldMs: 300 });
    await once(lost.signal, "abort");
    await expect(lost.release()).rejects.toMatchObject({ reason: "max-hold" });

    expect((await client.lock(lockName)).fence).toBeGreaterThan(lost.fence);
  });

  test("cannot acquire locks after a session kill ends a hold, until releaseAll acknowledges the loss", async () => {
    const [lockName, as] = [name(), name()];
    await namedClient(as).lock(lockName);
    const held = await holderOf(lockName);
    await request("POST", `/v1/sessions/${String(held?.["sessionRef"])}:kill`, {
      reason: "stuck",
      holderIsGone: true,
    });
    const next = namedClient(as);

    await expect(next.lock(name())).rejects.toMatchObject({
      lock: `everything held by ${as}`,
      reason: "session-killed",
    });
    await expect(next.releaseAll()).rejects.toMatchObject({ reason: "session-killed" });
    await expect(next.lock(lockName)).resolves.toBeDefined();
  });

  test("support releaseAll but not elect, and a client without a named holder rejects releaseAll", async () => {
    const without = createHoldfast({ endpoints: cluster.urls });
    clients.push(without);

    await expect(namedClient("x").elect("x", () => 1)).rejects.toThrow(/client without `as`/);
    await expect(without.releaseAll()).rejects.toThrow(/the `as` option/);
  });
});

test.each([
  [["acquire", "x", "--as", ""], "--as is empty"],
  [["acquire", "x", "--as", "a\nb"], "must not contain line breaks"],
  [["acquire", "x", "--as", "a", "--claim-file", "f"], "--as cannot be combined with --claim-file"],
  [["release", "x", "--as", "a"], "cannot be combined with a claim ID"],
])("invalid use of --as in %j exits with 64", async (args, message) => {
  const result = await command(...args);

  expect([result.code, result.stderr]).toEqual([64, expect.stringContaining(message)]);
});
