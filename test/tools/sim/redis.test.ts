/** Directed simulations with Redis clients. */
import { expect, it } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { post } from "./client-http.ts";
import { takeAll } from "./redis-client.ts";
import { encodeRedisRequest } from "./redis-connection.ts";
import { Scene } from "./scene.ts";

it("a Redis script that locks two keys acquires neither if one is in lock-delay", () => {
  const scene = new Scene({ redis: 1 });
  scene.until(() => scene.state.version === newestVersion, 10_000);
  const client = scene.client();
  const sessionId = "session-a-xxxxxxxxxx";
  client.request(post("/v1/sessions", { sessionId, ttlMs: 6_000, lockDelayMs: 5_000 }));
  client.request(post("/v1/locks/second:acquire", { sessionId, claimId: "c", maxHoldMs: 20 }));
  scene.until(() => scene.state.heldCount === 0, 1_000);

  let reply = "";
  const write = scene.leader.openRedis((text) => {
    reply += text;
  });
  write?.(encodeRedisRequest(["EVAL", takeAll, "2", "first", "second", "token", "3000"]));
  scene.until(() => reply !== "", 1_000);

  expect(scene.state.heldCount).toBe(0);
});
