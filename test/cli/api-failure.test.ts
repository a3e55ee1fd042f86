/**
 * Checks that the CLI derives its advice from an error's structured fields. Also checks that previously
 * released CLIs still recognize the error message.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import { apiFailure } from "../../src/cli/api-failure.ts";
import { type ServerFixture, startServer } from "../server/frontend/harness.ts";

const sessionId = "a-session-for-failures";
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer();
  await server.request("POST", "/v1/sessions", { sessionId });
});

afterAll(() => server.close());

const acquire = (fields: object) => server.request("POST", "/v1/claims", { sessionId, ...fields });

/** Returns the CLI's message for a response whose human-readable strings have been replaced. */
function messageFor({ status, body }: { readonly status: number; readonly body: object }): string {
  const text = JSON.stringify(body, (key, value) =>
    key === "detail" || key === "message" ? "Text." : value,
  );
  return apiFailure({ status, text, body: JSON.parse(text) }).message;
}

it.each([
  {
    error: "a missing semaphore",
    fields: { semaphore: "db" },
    message: /^Semaphore "db" does not exist\.\n.*`holdfast semaphore set db --capacity N`/,
    released: { detail: expect.stringMatching(/^No semaphore/) },
  },
  {
    error: "a missing session",
    fields: { lock: "a", sessionId: "no-session-has-this-id" },
    message: /`holdfast session ls`/,
    released: { detail: expect.stringMatching(/^No session/) },
  },
  {
    error: "an unknown field",
    fields: { lock: "a", future: 1 },
    message: /does not support `future`/,
    released: { errors: [{ message: "is not a field of this request" }] },
  },
  {
    error: "a duration above a fixed limit",
    fields: { lock: "a", minHoldMs: 2 * 86_400_000 },
    message: /^--at-least must be at most 1d$/,
    released: { errors: [{ message: expect.stringMatching(/ 86400000$/) }] },
  },
  {
    error: "a duration above a setting",
    fields: { lock: "a", lockDelayMs: 120_000 },
    message: /^--lock-delay must be at most 1m$/,
    released: { errors: [{ message: expect.stringMatching(/ 60000$/) }] },
  },
])(
  "the CLI explains $error without relying on the server's message text",
  async ({ fields, message, released }) => {
    const response = await acquire(fields);

    expect(messageFor(response)).toMatch(message);
    expect(response.body).toMatchObject(released);
  },
);
