/**
 * Tests that response size stays bounded and that truncation is marked. Clients control metadata, and 4 KB of
 * metadata can take 24 KB as JSON.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type {
  HolderView,
  ListView,
  LockView,
  OldestView,
  SemaphoreView,
} from "../../../../../src/api/types.ts";
import { type Json, type ServerFixture, startServer } from "../../harness.ts";

const bytesMax = 1_000_000;
const holders = 60;
/** Close to the maximum size, and six times as long once JSON-escaped. */
const metadata = { a: "\u0001".repeat(4_000) };

let server: ServerFixture;
let sessionId: string;
let waiting: string;

beforeAll(async () => {
  server = await startServer();
  sessionId = await server.openSession({ ttlMs: 600_000 });
  waiting = await server.openSession({ ttlMs: 600_000 });
  for (const name of ["app/a", "app/b", "app/c"])
    await batch(times(holders, { op: "acquire", sessionId, lock: name, mode: "shared", metadata }));
  for (const name of ["app/p", "app/q", "app/r"])
    await batch(times(holders, { op: "acquire", sessionId, semaphore: name, capacity: 500, metadata }));
  await batch(times(100, { op: "acquire", sessionId: waiting, lock: "app/a", waitMs: 600_000 }));
  for (let i = 0; i < holders; i++) await server.openSession({ metadata });
});

afterAll(() => server.close());

function times(count: number, operation: object): readonly object[] {
  return Array.from({ length: count }, () => operation);
}

/** Sends the operations in batches of 30 to stay under the 1 MB request limit. Returns the last response. */
async function batch(operations: readonly object[]): Promise<Json> {
  const first = operations.slice(0, 30);
  const { status, body } = await server.request("POST", "/v1/batch", { operations: first });
  expect(status).toBe(200);
  return operations.length === first.length ? body : batch(operations.slice(30));
}

async function get<T>(path: string): Promise<{ readonly body: T; readonly bytes: number }> {
  const { status, body } = await server.request("GET", path);
  expect(status).toBe(200);
  return { body: body as T, bytes: bytesOf(body) };
}

function bytesOf(body: unknown): number {
  return Buffer.byteLength(JSON.stringify(body));
}

/** Fetches all pages of a list and checks the size of each. */
async function pagesOf<T>(path: string): Promise<readonly (readonly T[])[]> {
  const pages: (readonly T[])[] = [];
  let cursor: string | undefined;
  do {
    const at = cursor === undefined ? "" : `&cursor=${cursor}`;
    const { body, bytes } = await get<ListView<T>>(`${path}?limit=1000${at}`);
    expect(bytes).toBeLessThan(bytesMax);
    pages.push(body.items);
    ({ cursor } = body);
  } while (cursor !== undefined);
  return pages;
}

/** Checks that every holder is listed, and that its metadata is either present or marked as omitted. */
function expectHolders(shown: readonly HolderView[]): void {
  expect(shown).toHaveLength(holders);
  expect(shown[0]?.metadata).toEqual(metadata);
  for (const one of shown) expect(one.metadata).toEqual(one.metadataOmitted === true ? {} : metadata);
  expect(shown.filter(({ metadataOmitted }) => metadataOmitted)).not.toHaveLength(0);
}

describe("large metadata", () => {
  it("ends a list page early, with a cursor for the next page", async () => {
    const locks = await pagesOf<LockView>("/v1/locks");
    const semaphores = await pagesOf<SemaphoreView>("/v1/semaphores");
    const sessions = await pagesOf("/v1/sessions");

    expect(locks.map((page) => page.map(({ lock }) => lock))).toEqual([["app/a"], ["app/b"], ["app/c"]]);
    expect(semaphores.flat().map(({ semaphore }) => semaphore)).toEqual(["app/p", "app/q", "app/r"]);
    for (const one of [...locks.flat(), ...semaphores.flat()]) expectHolders(one.holders);
    expect(sessions.length).toBeGreaterThan(1);
    expect(sessions.flat()).toHaveLength(2 + holders);
  });

  it("is omitted from a lock or semaphore once the response size budget is spent", async () => {
    const lock = await get<LockView>("/v1/locks/app/a");
    const semaphore = await get<SemaphoreView>("/v1/semaphores/app/p");

    for (const { body, bytes } of [lock, semaphore]) {
      expect(bytes).toBeLessThan(bytesMax);
      expectHolders(body.holders);
    }
  });

  it("makes /v1/oldest truncate its lists and set `more`", async () => {
    const { body, bytes } = await get<OldestView>("/v1/oldest");

    expect(bytes).toBeLessThan(2 * bytesMax);
    expect(body).toMatchObject({ held: [{ lock: "app/a" }], waited: [{ lock: "app/a" }], more: true });
  });

  it("is omitted from blocking claims, which share one size budget per response", async () => {
    const rejected = await batch(times(30, { op: "acquire", sessionId: waiting, lock: "app/b" }));
    const session = await get<Json>(`/v1/sessions/${waiting}`);
    const claims = await get<Json>(`/v1/sessions/${waiting}/claims`);

    for (const body of [rejected, session.body, claims.body]) {
      expect(bytesOf(body)).toBeLessThan(bytesMax);
      expect(JSON.stringify(body).includes('"metadata":{},"metadataOmitted":true')).toBe(true);
    }
  });
});
