/**
 * Tests that a bug triggered by a request never crashes the process. In every protocol, only that request or
 * its connection fails.
 */
import { afterEach, expect, it } from "vitest";
import { WebSocket } from "ws";
import { until } from "../../../support/wait.ts";
import {
  dial,
  encoded,
  type ListenerFixture,
  sendAndRecord,
  startListenerFixture,
  token,
} from "./harness.ts";

const open: ListenerFixture[] = [];

afterEach(async () => {
  for (const server of open.splice(0)) await server.close();
});

it("an exception while writing a response is reported and does not crash the process", async () => {
  const errors: unknown[] = [];
  const bug = new Error("a bug in the audit");
  const server = await startListenerFixture({
    http: {
      audit: () => {
        throw bug;
      },
      internalError: (error) => void errors.push(error),
    },
  });
  open.push(server);

  const redis = sendAndRecord(dial(server), encoded("GET", "a"));
  const frames = new WebSocket(`${server.url}/v1/connect`, { headers: { "holdfast-token": token } });
  const responses: string[] = [];
  frames.on("message", (bytes) => responses.push(String(bytes)));
  frames.on("open", () => frames.send('{"n":1,"method":"GET","path":"/v1/tokens"}'));
  const plain = await fetch(`${server.url}/v1/tokens`, { headers: { "holdfast-token": token } });

  expect(plain.status).toBe(200);
  await until(() => redis.isClosed && responses.length === 1);
  frames.close();
  const after = sendAndRecord(dial(server), encoded("AUTH", token) + encoded("SET", "a", "b"));
  await until(() => after.text() === "+OK\r\n+OK\r\n");
  expect(errors.length).toBe(3);
  expect(new Set(errors)).toEqual(new Set([bug]));
});
