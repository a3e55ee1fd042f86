import { expect, it } from "vitest";
import { closeNamed } from "../../../../src/clients/typescript/protocol/named-session.ts";
import type { ApiRequest } from "../../../../src/clients/typescript/routing/try.ts";
import type { ApiResponse } from "../../../../src/clients/typescript/values/responses.ts";

it("closing a named holder reports the loss if its session expires between the lookup and the close", async () => {
  const createdAt = "2026-01-01T00:00:00.000Z";
  const ended = { state: "ended", reason: "expired", lostHolds: true, createdAt };
  const request = async ({ method }: ApiRequest) =>
    (method === "GET"
      ? { status: 200, body: { createdAt } }
      : { status: 410, body: { code: "session-expired", ended } }) as ApiResponse;

  const { lost } = await closeNamed(request, "deploy-7");

  expect(lost).toEqual({ what: "everything held by deploy-7", reason: "session-expired" });
});
