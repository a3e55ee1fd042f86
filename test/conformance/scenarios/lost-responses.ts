/** A request can take effect although its response is lost. Retries must be idempotent. */
import { expect } from "vitest";
import { succeeded } from "../driver.ts";
import { Gateway, problem } from "../gateway.ts";
import { rememberedClaims, type Scenario, type Scene } from "../scene.ts";

const grant = /"state":"held"/;

/** Only the CLI borrows this session. Its own would be closed after a failure, which ends any claim. */
async function startWithLastingSession(scene: Scene): ReturnType<typeof Gateway.start> {
  const { sessionId } = await scene.operator.compete(`borrowed/${scene.prefix}session`);
  return Gateway.start(scene, { environment: { HOLDFAST_SESSION: sessionId } });
}

export const lostResponses: readonly Scenario[] = [
  {
    title: "withdraws a claim whose retry is rejected, and retries a rejected withdrawal",
    needs: ["failover"],
    async run(scene) {
      const { client, gateway } = await startWithLastingSession(scene);
      const counts = { acquire: 0, release: 0 };
      gateway.intercept = async ({ operations: [first], forward }) => {
        const op = first?.op ?? "acquire";
        const isFirst = ++counts[op] === 1;
        if (op === "acquire" && isFirst) return void (await forward());
        return op === "acquire" || isFirst ? problem(401, "unauthenticated") : forward();
      };

      expect((await client.request(scene.name("a")).reply).error).toBe("other");

      await scene.until(
        "the withdrawal",
        async () => (await scene.operator.heldUnder(scene.prefix)).length === 0,
      );
    },
  },
  {
    title: "sends a new claim if a named holder's retry finds its claim refused, and the blocker gone",
    needs: ["named"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene, { as: `holder-${scene.prefix.slice(0, -1)}` });
      gateway.intercept = ({ operations: [first], forward }) =>
        first?.claimId === gateway.operations[0]?.claimId
          ? problem(409, "claim-ended", { reason: "refused" })
          : forward();

      const { fence } = await client.lock(scene.name("a"), { waitMs: 0 });

      expect((await scene.operator.holderOf(scene.name("a"))).fence).toBe(fence);
    },
  },
  {
    title: "withdraws a queued claim whose poll is rejected",
    needs: ["failover"],
    async run(scene) {
      const { client, gateway } = await startWithLastingSession(scene);
      const name = scene.name("a");
      await scene.operator.compete(name);
      gateway.pollResponse = problem(403, "forbidden");

      expect((await client.request(name).reply).error).toBe("other");

      // The cluster would cancel the CLI's claim by itself, but not once it has been granted.
      await scene.until("the withdrawal", () => gateway.operations.some(({ op }) => op === "release"));
      await scene.until("an empty queue", async () => (await scene.operator.lock(name)).queueLength === 0);
    },
  },
  {
    title: "uses the same session after a lost response to opening it",
    async run(scene) {
      const { client, proxy } = await scene.client();
      const dropped = proxy.dropResponse(/"leaseMs"/);

      await client.lock(scene.name("a"));

      const { sessionRef } = await scene.operator.holderOf(scene.name("a"));
      expect(await dropped).toContain(sessionRef);
    },
  },
  {
    title: "gets the same grant after a lost response to an acquire",
    async run(scene) {
      const { client, proxy } = await scene.client();
      const dropped = proxy.dropResponse(grant);

      const hold = await client.lock(scene.name("a"), { waitMs: 0 });

      expect(await dropped).toContain(`"fence":${hold["fence"]}`);
      expect(await scene.operator.lock(scene.name("a"))).toMatchObject({
        holders: [{ fence: hold["fence"] }],
        queueLength: 0,
      });
    },
  },
  {
    title: "writes notes in order after a lost response to one of them",
    needs: ["notes"],
    async run(scene) {
      const { client, proxy } = await scene.client();
      const hold = await client.lock(scene.name("a"));
      const dropped = proxy.dropResponse(/"note":"first"/);

      for (const note of ["first", "second"]) await client.call("write", { hold: hold.id, note });

      await dropped;
      expect((await scene.operator.lock(scene.name("a"))).note).toBe("second");
    },
  },
  {
    title: "reports no error after a lost response to a release, and leaves the next holder alone",
    async run(scene) {
      const { client, proxy } = await scene.client();
      const hold = await client.lock(scene.name("a"));
      const rival = await scene.operator.compete(scene.name("a"));
      const dropped = proxy.dropResponse(/"state":"ended"/);

      await client.release(hold);

      await dropped;
      expect((await scene.operator.holderOf(scene.name("a"))).fence).toBe(await rival.granted());
    },
  },
  {
    title: "leaves no ghost grant when it gives up after a lost response",
    needs: ["cancel"],
    async run(scene) {
      const { client, proxy } = await scene.client();
      await client.lock(scene.name("keeps the session open"));
      const dropped = proxy.dropResponse(grant);
      const call = client.request(scene.name("a"));
      await dropped;
      proxy.partition();

      await client.call("cancel", { hold: call.id });
      proxy.reset();
      proxy.heal();

      const reply = await call.reply;
      if (reply.error === undefined) await client.release(call);
      else expect(reply.error).toBe("cancelled");
      await scene.until("the release of the ghost grant", async () => {
        return (await scene.operator.lock(scene.name("a"))).state === "free";
      });
    },
  },
  {
    title: "acknowledges releases and rejections, also beside a long hold, so that the cluster forgets them",
    // Only a library sends several claims in one session.
    needs: ["outcomes", "callbacks"],
    async run(scene) {
      const { operator } = scene;
      const [{ client }, { client: other }] = [await scene.client(), await scene.client()];
      await operator.compete(scene.name("taken"));
      const long = await client.lock(scene.name("long"));
      const ref = (await operator.holderOf(scene.name("long"))).claimId.replace(/_1$/, "");
      await client.release(await client.lock(scene.name("a")));
      expect((await client.request(scene.name("taken"), { waitMs: 0 }).reply).error).toBeDefined();
      await client.release(await client.lock(scene.name("a")));

      for (let i = 0; i <= rememberedClaims; i++) await other.release(await other.lock(scene.name("b")));

      const claims = await Promise.all(
        [1, 2, 3, 4].map((n) => operator.request("GET", `claims/${ref}_${n}`)),
      );
      expect(claims.map(({ state, code }) => state ?? code)).toEqual([
        "held",
        "not-found",
        "not-found",
        "ended",
      ]);
      await client.release(long);
    },
  },
  {
    title: "does not hang if the cluster has ended and forgotten its claim after a lost response",
    async run(scene) {
      const { operator } = scene;
      const { client, proxy } = await scene.client();
      const name = scene.name("a");
      const opened = proxy.response(/"sessionId":/);
      const rival = await operator.compete(name);
      const call = client.request(name);
      const sessionId = /"sessionId":"(.*?)"/.exec(await opened)?.[1];
      await scene.untilQueued(name);

      proxy.partition();
      const [waiter] = (await operator.lock(name)).queue;
      await operator.request("POST", `claims/${waiter?.claimId}:revoke`, { inMs: 0, reason: "conformance" });
      for (let i = 0; i <= rememberedClaims; i++)
        await operator.request("POST", `locks/${name}:acquire`, { sessionId, waitMs: 0 });
      await rival.release();
      proxy.reset();
      proxy.heal();

      // The client may queue again or fail, but any grant that it reports must be real.
      const isGranted = (await call.reply).error === undefined;
      const fences = isGranted ? [(await succeeded(call))["fence"]] : [];
      expect((await operator.lock(name)).holders.map(({ fence }) => fence)).toEqual(fences);
    },
  },
  {
    title: "reports no loss if the cluster forgets a released claim before the release is retried",
    needs: ["shutdown"],
    async run(scene) {
      const { operator } = scene;
      const { client, proxy } = await scene.client();
      const name = scene.name("a");
      const opened = proxy.response(/"sessionId":/);
      const hold = await client.lock(name);
      const sessionId = /"sessionId":"(.*?)"/.exec(await opened)?.[1];
      await operator.compete(name);

      const dropped = proxy.dropResponse(/"released"/);
      const release = client.send("release", { hold: hold.id });
      await dropped;
      proxy.partition();
      for (let i = 0; i <= rememberedClaims; i++)
        await operator.request("POST", `locks/${name}:acquire`, { sessionId, waitMs: 0 });
      proxy.heal();

      await succeeded(release);
    },
  },
];
