/** Tests how the CLI looks up one job. */
import { expect, it, onTestFinished } from "vitest";
import { run } from "../process.ts";
import { createStub } from "../stub.ts";

const at = "2027-01-01T00:00:00Z";
const job = { name: "a", state: "failing", failures: 1, runs: [], overdueAt: at };
const lock = { lock: "a", state: "free", holders: [], queue: [], queueLength: 0 };

it("why finds a job by name", async () => {
  const stub = await createStub(({ url }) => ({
    status: 200,
    body: url.startsWith("/v1/locks/") ? lock : { items: [job], at },
  }));
  onTestFinished(() => stub.close());

  const result = await run(["why", "a", "--endpoint", stub.origin], { inProcess: true });

  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining("a is failing") });
  expect(stub.requests.flatMap(({ url }) => url.match(/(?:name|prefix)=a/) ?? [])).toEqual(["name=a"]);
});
