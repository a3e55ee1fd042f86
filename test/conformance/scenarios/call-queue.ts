/** The call queue and the batches of a client with many callers (docs/internals/overload.md). */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import { type Call, type Driver, succeeded } from "../driver.ts";
import {
  Gateway,
  type GatewayResponse,
  type Intercepted,
  type Interceptor,
  problem,
  resultForEach,
} from "../gateway.ts";
import type { Scenario, Scene } from "../scene.ts";

const overloaded = problem(503, "overloaded", { reason: "requests" });
const overloadedForLong = problem(503, "overloaded", { reason: "requests", retryAfterMs: 2_000 });
/** More than any library has places. */
const backlogSize = 600;

function page(status: number): GatewayResponse {
  return { status, headers: { "content-type": "text/html" }, body: `<html>${status}</html>` };
}

function afterApplying(respond: (request: Intercepted) => GatewayResponse | undefined): Interceptor {
  return async (request) => (await request.forward()) && respond(request);
}

/** Faults for any request. */
const faults: Readonly<Record<string, Interceptor>> = {
  "a lost request": () => undefined,
  "a lost response": afterApplying(() => undefined),
  "a gateway's 504 after it was applied": afterApplying(() => page(504)),
  "an overloaded node": () => overloaded,
  "overloaded operations": (request) => resultForEach(request, overloaded),
  "indeterminate operations": afterApplying((request) =>
    resultForEach(request, problem(503, "indeterminate")),
  ),
};

/** Faults that a client must not pass on, because it would not have met them without a batch. */
const batchFaults: Readonly<Record<string, Interceptor>> = {
  "a gateway without the route": () => page(404),
  "a body that is too large": () => problem(413, "too-large"),
  "an internal error after it was applied": afterApplying(() => problem(500, "internal")),
  "operations that met a leader change": (request) => resultForEach(request, problem(307, "not-leader")),
  "a missing result": async (request) => {
    const response = await request.forward();
    return { ...response, body: JSON.stringify({ results: JSON.parse(response.body).results.slice(1) }) };
  },
};

/** Fails the first try of each operation that travels in a matching request. The delay makes calls queue up. */
function failingOnce(fault: Interceptor, needsBatch: boolean): Interceptor {
  const failed = new Set<string>();
  return async (request) => {
    await pause(20);
    const keys = request.operations.map(({ op, claimId }) => `${op} ${claimId}`);
    if ((needsBatch && !request.isBatch) || keys.some((key) => failed.has(key))) return request.forward();
    for (const key of keys) failed.add(key);
    return fault(request);
  };
}

/** Rejects the acquires of the backlog, whose names have that prefix. */
async function startBacklog(scene: Scene, client: Driver, gateway: Gateway): Promise<readonly Call[]> {
  const isOfBacklog = ({ lock = "" }): boolean => lock.startsWith(scene.name("backlog/"));
  const results = async (request: Intercepted): Promise<GatewayResponse> =>
    request.operations.every(isOfBacklog) ? resultForEach(request, overloaded) : request.forward();
  gateway.intercept = results;
  const calls = Array.from({ length: backlogSize }, (_, i) => client.request(scene.name(`backlog/${i}`)));
  await scene.until("retries", () => {
    const ids = gateway.operations.filter(isOfBacklog).map(({ claimId }) => claimId);
    return ids.length > 2 * new Set(ids).size;
  });
  return calls;
}

const releasesAt = ({ operations }: Gateway): readonly string[] =>
  operations.filter(({ op }) => op === "release").map(({ claimId }) => claimId);

/** The first try is granted, but gets this response. It reuses the connection of the warm-up. */
function withdrawsAfter(what: string, response: GatewayResponse | undefined): Scenario {
  return {
    title: `withdraws a claim ${what}, although a node rejected the later tries as overloaded`,
    needs: ["cancel"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      gateway.intercept = async (request) => {
        if (request.operations[0]?.op === "release") return request.forward();
        if (gateway.operations.length === 1) return afterApplying(() => response)(request);
        return gateway.operations.length === 2 ? overloaded : overloadedForLong;
      };
      const call = client.request(scene.name("a"));
      await scene.until("retries", () => gateway.operations.length > 2);
      await pause(200); // A try that is still in flight would cause a withdrawal by itself.
      expect(await scene.operator.heldUnder(scene.prefix)).toHaveLength(1);

      await client.call("cancel", { hold: call.id });

      await scene.until(
        "the withdrawal",
        async () => (await scene.operator.heldUnder(scene.prefix)).length === 0,
      );
    },
  };
}

export const callQueue: readonly Scenario[] = [
  {
    title: "completes concurrent acquires and releases, whichever step of a request or batch fails",
    needs: ["crowd"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      const names = Array.from({ length: 12 }, (_, i) => scene.name(`${i}`));
      for (const [title, fault] of Object.entries({ ...faults, ...batchFaults })) {
        gateway.intercept = failingOnce(fault, title in batchFaults);

        const holds = await Promise.all(names.map((name) => client.lock(name, { waitMs: 0 })));

        const holders = await Promise.all(names.map((name) => scene.operator.holderOf(name)));
        expect(
          holds.map(({ fence }) => fence),
          title,
        ).toEqual(holders.map(({ fence }) => fence));
        await Promise.all(holds.map((hold) => client.release(hold)));
        expect(await scene.operator.heldUnder(scene.prefix), title).toEqual([]);
      }
    },
  },
  {
    title:
      "runs a nested call and releases past a backlog of acquires, and withdraws none that it has not sent",
    needs: ["crowd", "cancel", "shutdown"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      const work = client.send("work", {
        name: scene.name("outer"),
        via: "lock",
        inner: scene.name("inner"),
      });
      await scene.untilEvent(client, work, "working");
      const backlog = await startBacklog(scene, client, gateway);
      const unsent = client.request(scene.name("backlog/unsent"));
      await client.call("cancel", { hold: unsent.id });
      await unsent.reply;

      await client.call("resume", { hold: work.id });
      await succeeded(work);

      expect(backlog.filter(({ id }) => client.replies.get(id)?.error !== undefined)).toEqual([]);
      expect(new Set(releasesAt(gateway)).size).toBe(2);
      expect(new Set(gateway.operations.map(({ claimId }) => claimId)).size).toBeLessThan(backlogSize);
      gateway.intercept = (request) => request.forward();
      await Promise.all(backlog.map(succeeded));
    },
  },
  {
    title: "backs off beyond its timeout only with an unlimited wait, and while other acquires complete",
    needs: ["crowd"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene, { timeoutMs: 3_000 });
      const [first, tried, last] = [scene.name("first"), scene.name("tried"), scene.name("last")];
      const rejected = new Set([first, tried, last]);
      gateway.intercept = (request) => {
        if (request.isBatch) return problem(413, "too-large"); // Its operations are retried alone.
        return rejected.has(request.operations[0]?.lock ?? "") ? overloaded : request.forward();
      };
      const calls = [client.request(first), client.request(last)] as const;
      await scene.until("the first tries", () => gateway.operations.length > 1);
      const tryLock = client.request(tried, { waitMs: 0 });
      const completeOne = async (): Promise<unknown> =>
        client.release(await client.lock(scene.name("other")));
      while (!client.replies.has(tryLock.id)) await Promise.all([completeOne(), pause(100)]);

      await completeOne();
      rejected.delete(first);

      await succeeded(calls[0]);
      expect((await tryLock.reply).error).toBeDefined();
      expect((await calls[1].reply).error).toBeDefined();
    },
  },
  {
    title: "withdraws no claim whose only try a node has rejected as overloaded",
    needs: ["cancel", "crowd"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      const name = scene.name("a");
      gateway.intercept = (request) =>
        request.operations[0]?.lock === name ? overloadedForLong : request.forward();
      const call = client.request(name);
      await scene.until("the first try", () => gateway.operations.length > 0);
      await pause(200);
      await client.lock(scene.name("follows the rejection"));

      await client.call("cancel", { hold: call.id });
      await call.reply;

      await client.lock(scene.name("follows any withdrawal"));
      const tries = gateway.operations.filter(({ lock }) => lock === name);
      // On a slow machine, the cancellation may meet the next try.
      expect(releasesAt(gateway).length).toBeLessThan(tries.length);
    },
  },
  withdrawsAfter("that a proxy has failed", page(503)),
  withdrawsAfter("whose reused connection broke", undefined),
  {
    title: "keeps the connection of an acquire whose caller gives up, and leaves no grant",
    needs: ["cancel", "crowd"],
    async run(scene) {
      const { client, gateway } = await Gateway.start(scene);
      let respond = (): void => undefined;
      const delayed = new Promise<void>((resolve) => (respond = resolve));
      gateway.intercept = async (request) => {
        const response = await request.forward();
        if (request.operations[0]?.op === "acquire") await delayed;
        return response;
      };
      const call = client.request(scene.name("a"));
      await scene.until("the grant", async () => (await scene.operator.heldUnder(scene.prefix)).length > 0);

      await client.call("cancel", { hold: call.id });
      await scene.until(
        "the withdrawal",
        async () => (await scene.operator.heldUnder(scene.prefix)).length === 0,
      );
      respond();

      await client.lock(scene.name("a"));
      expect(gateway.abandoned).toBe(0);
    },
  },
];
