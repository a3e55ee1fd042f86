import { expect, it } from "vitest";
import { createWebLocks } from "../../../src/clients/typescript/web-locks.ts";

it("Web Locks query() reads the first 1,000 locks, across as many pages as needed", async () => {
  const paths: string[] = [];
  const lockAt = (at: number) => ({
    lock: `a/${at}`,
    holders: [{ sessionRef: "3b4c2c0e244f2642" }],
    queueLength: 0,
  });
  const { query } = createWebLocks({
    withLock: () => Promise.reject(new Error("nothing is locked here")),
    get: async (path) => {
      paths.push(path);
      const { searchParams } = new URL(path, "http://127.0.0.1");
      const from = Number(searchParams.get("cursor") ?? 0);
      // The page is full, and more locks follow.
      const count = Math.min(400, Number(searchParams.get("limit")));
      const items = Array.from({ length: count }, (_, i) => lockAt(from + i));
      return { status: 200, text: "", body: { items, cursor: String(from + count) } };
    },
  });

  const { held } = await query({ prefix: "a/" });

  expect(held.map(({ name }) => name)).toEqual(Array.from({ length: 1_000 }, (_, i) => `a/${i}`));
  expect(paths).toHaveLength(3);
});
