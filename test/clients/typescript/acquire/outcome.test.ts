import { expect, it } from "vitest";
import { createClaims } from "../../../../src/clients/typescript/protocol/claims.ts";
import type { ApiRequest } from "../../../../src/clients/typescript/routing/try.ts";
import { machineHost } from "../../../../src/clients/typescript/transport/host.ts";
import { createHoldfast } from "../../../../src/index.ts";

it("an acquire is sent again without its schedule if the node does not know that field", async () => {
  const sent: unknown[] = [];
  const request = async ({ body = {} }: ApiRequest) => {
    sent.push([body["standby"], body["schedule"]]);
    const errors = [{ path: "/schedule", message: "is not a field of this request", unknown: true }];
    return body["schedule"] === undefined
      ? { status: 200, text: "", body: { claimId: "c" } }
      : { status: 422, text: "", body: { code: "invalid", errors } };
  };
  const claims = createClaims({ requests: { request }, host: machineHost, timeoutMs: 1_000 });
  const schedule = { expression: "* * * * *" };

  const { status } = await claims.acquire({ sessionId: "s", claimId: "c", standby: true, schedule });

  expect(status).toBe(200);
  expect(sent).toEqual([
    [true, schedule],
    [true, undefined],
  ]);
});

it("overdueAfterMs is rejected before any request if it is out of range, or not for one exclusive lock", async () => {
  const holdfast = createHoldfast({ endpoints: "127.0.0.1:1" });
  const [work, overdueAfterMs] = [() => undefined, 1_000];

  await expect(holdfast.once("a", "k", { overdueAfterMs: 999 }, work)).rejects.toThrow("1 s to 400 days");
  await expect(holdfast.withLock(["a", "b"], { overdueAfterMs }, work)).rejects.toThrow("single exclusive");
  await expect(holdfast.withLock("a", { mode: "shared", overdueAfterMs }, work)).rejects.toThrow(TypeError);
  await expect(holdfast.semaphore("a").withPermits({ overdueAfterMs }, work)).rejects.toThrow(TypeError);
  await holdfast.close();
});
