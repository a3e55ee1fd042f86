/** Tests how the CLI looks up one job, on nodes of each release. */
import { expect, it, onTestFinished } from "vitest";
import { run } from "../process.ts";
import { createStub } from "../stub.ts";

const at = "2027-01-01T00:00:00Z";
const job = { name: "a", state: "failing", failures: 1, runs: [], overdueAt: at };
const lock = { lock: "a", state: "free", holders: [], queue: [], queueLength: 0 };
const unknownName = { code: "invalid", errors: [{ path: "name", unknown: true }] };

it.each([
  ["by name", true, ["name=a"]],
  ["by prefix on a node of 0.5.0", false, ["name=a", "prefix=a"]],
])("why finds a job %s", async (_, acceptsName, filters) => {
  const stub = await createStub(({ url }) => {
    if (url.startsWith("/v1/locks/")) return { status: 200, body: lock };
    return acceptsName || !url.includes("name=")
      ? { status: 200, body: { items: [job], at } }
      : { status: 422, body: unknownName };
  });
  onTestFinished(() => stub.close());

  const result = await run(["why", "a", "--endpoint", stub.origin], { inProcess: true });

  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining("a is failing") });
  expect(stub.requests.flatMap(({ url }) => url.match(/(?:name|prefix)=a/) ?? [])).toEqual(filters);
});
