import { describe, expect, it } from "vitest";
import type { ClusterConfig, MemberConfig } from "../../src/server/config/types.ts";
import { checkNotLoopback } from "../../src/server/loopback-check.ts";

function check(own: string, other: string, boundHost: string, listen: Partial<ClusterConfig["listen"]> = {}) {
  const memberAt = (id: string, host: string): MemberConfig => ({
    id,
    peer: { host, port: 7410 },
    http: { host, port: 7400 },
  });
  const self = memberAt("n1", own);
  const config = { members: [self, memberAt("n2", other)], listen: listen as ClusterConfig["listen"] };
  return checkNotLoopback(config, self, { port: "peer", boundHost });
}

describe("a node whose own name resolves to a loopback address", () => {
  it("refuses to start if another member is on another host", async () => {
    await expect(check("lock1", "192.0.2.2", "127.0.1.1")).rejects.toMatchObject({
      exitCode: 78,
      message: expect.stringMatching(
        /^lock1 resolves to the loopback address 127\.0\.1\.1.*\/etc\/hosts.*listen\.peer/,
      ),
    });
  });

  it("starts if the other members are on loopback too, or if the address was chosen explicitly", async () => {
    await expect(check("lock1", "localhost", "127.0.1.1")).resolves.toBeUndefined();
    await expect(check("127.0.0.1", "192.0.2.2", "127.0.0.1")).resolves.toBeUndefined();
    const listen = { peer: { host: "127.0.0.1", port: 1 } };
    await expect(check("lock1", "192.0.2.2", "127.0.0.1", listen)).resolves.toBeUndefined();
  });
});
