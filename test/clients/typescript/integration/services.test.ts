/** The recipes of docs/guides/services.md that need no database. test/interop/postgres runs the others. */
import { beforeEach, expect, it, vi } from "vitest";
import { createTestCluster, type TestCluster } from "../../../../src/testing.ts";

const load = (file: string) =>
  import(new URL(`../../../../docs/examples/services/${file}`, import.meta.url).href);
const [{ withTenantLimit, withRateLimit }, { createSeller }] = await Promise.all([
  load("limits.mjs"),
  load("popular-lock.mjs"),
]);
const never = new Promise(() => undefined);
let cluster: TestCluster;

beforeEach(async () => {
  cluster = await createTestCluster({ realWaitMs: 0 });
});

it("a saturated tenant keeps to its limit, and the others get their calls through", async () => {
  const [holdfast, stuck] = [cluster.connect(), vi.fn(() => never)];
  const flood = Array.from({ length: 300 }, () =>
    withTenantLimit(holdfast, "big", stuck).catch(({ name }: Error) => name),
  );

  const others = Array.from({ length: 24 }, (_, i) =>
    withTenantLimit(holdfast, `small ${i % 4}`, () => "served"),
  );

  expect(await cluster.until(Promise.all(others))).toEqual(Array(24).fill("served"));
  expect(await cluster.until(flood[299])).toBe("NotAcquiredError");
  expect(stuck).toHaveBeenCalledTimes(2);
});

it("a tenant's limit can be raised, but not beyond the global one", async () => {
  const [holdfast, stuck] = [cluster.connect(), vi.fn(() => never)];
  await holdfast.semaphore("llm/tenants/big").setCapacity(12);

  for (let i = 0; i < 20; i++) withTenantLimit(holdfast, "big", stuck).catch(() => undefined);
  await cluster.advance(500);

  expect(stuck).toHaveBeenCalledTimes(10);
  expect(await holdfast.semaphore("llm/tenants/big").status()).toMatchObject({ held: 12, waiting: 8 });
});

it("the rate limit starts 60 calls in a minute, across replicas", async () => {
  const [replicas, call] = [[cluster.connect(), cluster.connect()], vi.fn()];
  const offer = () =>
    cluster.until(
      Promise.allSettled(Array.from({ length: 70 }, (_, i) => withRateLimit(replicas[i % 2], call))),
    );

  await offer();
  await cluster.advance(50_000);
  await offer();
  expect(call).toHaveBeenCalledTimes(60);
  await cluster.advance(10_000);
  await offer();

  expect(call).toHaveBeenCalledTimes(120);
});

it("a popular lock's seller serves its waiting orders under one hold, and recovers from a missed deadline", async () => {
  const sellAll = vi.fn((orders: number[]) => orders.map((order) => `sold ${order}`));
  const [sell, rival] = [
    createSeller(cluster.connect(), "sale", sellAll),
    await cluster.connect().lock("sale"),
  ];
  await expect(cluster.until(sell(0))).rejects.toThrow("sale");

  const results = Promise.all([1, 2, 3].map((order) => sell(order)));
  await rival.release();

  expect(await results).toEqual(["sold 1", "sold 2", "sold 3"]);
  expect(await sell(4)).toBe("sold 4");
  expect(sellAll).toHaveBeenCalledTimes(2);
});
