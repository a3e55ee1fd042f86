/** Tests idle keep-alive connections, such as those that load balancers keep open. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { rawConnection, type ServedNode, serve, stubNode } from "../harness.ts";

const request = "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";

describe("an idle connection", () => {
  const limits = { stalledMs: 50, keepAliveMs: 400 };
  let standard: ServedNode;
  let shortTimeouts: ServedNode;

  beforeAll(async () => {
    standard = await serve(stubNode());
    shortTimeouts = await serve(stubNode(), { limits });
  });

  afterAll(async () => {
    await standard.server.close();
    await shortTimeouts.server.close();
  });

  it("is kept open beyond the 60 s idle timeout of common load balancers", async () => {
    const connection = rawConnection(standard.server.port, request);

    const text = await connection.receive((received) => received.includes('{"status":"ok"}'));
    connection.socket.destroy();

    expect(Number(/^keep-alive: timeout=(\d+)/im.exec(text)?.[1])).toBeGreaterThan(65);
  });

  it("is closed after the keep-alive timeout, not the shorter stall timeout", async () => {
    const connection = rawConnection(shortTimeouts.server.port, request);
    await connection.receive((received) => received.includes('{"status":"ok"}'));
    const respondedAt = performance.now();

    await connection.receive();

    // Allow slack: timers may fire a millisecond early, and the response took time to arrive.
    expect(performance.now() - respondedAt).toBeGreaterThan(limits.keepAliveMs / 2);
  });
});
