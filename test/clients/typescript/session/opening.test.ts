/** Tests in virtual time how the library opens a session. The decisions themselves are in `rules.test.ts`. */
import { describe, expect, it } from "vitest";
import { VirtualApplication } from "../../../support/virtual/library.ts";
import { createWorld, type Faults, failing } from "../../../support/virtual/world.ts";

const open = "POST sessions";

/** Acquires a lock, and returns the session ID of each request that opens a session. */
async function sessionIdsWith(faults: Faults): Promise<readonly unknown[]> {
  const world = await createWorld();
  const application = new VirtualApplication(world, { ttlMs: 6_000, faults });
  await world.until(application.holdfast.lock("a"));
  return application.sent(open).map(({ body }) => body["sessionId"]);
}

describe("a request that opens a session", () => {
  it("is not resent while most of the lease is left", async () => {
    expect(await sessionIdsWith(failing(open, { responseDelayMs: 2_000 }))).toHaveLength(1);
  });

  it("is resent only once if every response takes more than half of the lease", async () => {
    const [first, ...later] = await sessionIdsWith(failing(open, { responseDelayMs: 3_000 }));

    expect(later).toEqual([first]);
  });

  it("gets a new ID if the session has already ended", async () => {
    const ids = await sessionIdsWith(failing(open, { status: 410, body: { code: "session-expired" } }, 1));

    expect([ids.length, new Set(ids).size]).toEqual([2, 2]);
  });
});
