/** An operator can revoke and kill on a node that serves nothing but its reserve. */
import { expect, it, onTestFinished } from "vitest";
import { run } from "./process.ts";
import { createStub, type StubRequest, type StubResponse } from "./stub.ts";

const overloaded = { status: 503, body: { code: "overloaded", detail: "The node is overloaded." } };
const sessionRef = "0123456789abcdef";

async function runAgainst(args: readonly string[], respond: (request: StubRequest) => StubResponse) {
  const stub = await createStub(respond);
  onTestFinished(() => stub.close());
  return run([...args, "--reason", "stuck", "--endpoint", stub.origin, "--timeout", "1s"]);
}

it("revoke marks its lookups of a lock and a semaphore as urgent", async () => {
  const result = await runAgainst(["revoke", "jobs"], ({ url, isUrgent }) => {
    if (url === "/v1/claims/c1:revoke") return { status: 200 };
    if (isUrgent !== true) return overloaded;
    return url.startsWith("/v1/locks/")
      ? { status: 409, body: { code: "kind-mismatch" } }
      : { status: 200, body: { holders: [{ claimId: "c1", sessionRef, label: "worker", fence: 7 }] } };
  });

  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining("revoked jobs") });
});

it("session kill succeeds even if its urgent lookup fails", async () => {
  const lookups: unknown[] = [];

  const result = await runAgainst(["session", "kill", sessionRef], ({ method, isUrgent }) => {
    if (method === "POST") return { status: 200, body: { sessionRef } };
    lookups.push(isUrgent);
    return overloaded;
  });

  expect([result.code, lookups[0]]).toEqual([0, true]);
});

it("a rejected command reports the overload, and does not suspect the quorum", async () => {
  const { code, stderr } = await runAgainst(["revoke", "jobs"], () => overloaded);

  expect([code, stderr]).toEqual([69, expect.stringContaining(overloaded.body.detail)]);
  expect(stderr).not.toContain("quorum");
});
