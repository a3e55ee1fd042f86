/** What happens to a try that stays open after its request was resent, in virtual time. */
import { afterEach, describe, expect, it, vi } from "vitest";
import { createRequests } from "../../../../src/clients/typescript/routing/requests.ts";
import type {
  ClientHttpRequest,
  ClientHttpResponse,
} from "../../../../src/clients/typescript/transport/http-types.ts";
import { VirtualApplication } from "../../../support/virtual/library.ts";
import { createWorld } from "../../../support/virtual/world.ts";
import { fakeTimeHost, pendingTimers } from "../fake-time-host.ts";

describe("a read in a cluster that was quiet", () => {
  const read = { method: "GET", path: "/v1/locks/a" } as const;
  afterEach(() => void vi.useRealTimers());

  /** Each try after the first prompt one takes the next of these times. Its response has its index. */
  async function clientWith(delaysMs: number[]) {
    vi.useFakeTimers();
    pendingTimers.clear();
    const tries: { isDetached?: true; isAborted?: true }[] = [];
    const exchange = (_: string, { ending = {} }: ClientHttpRequest) =>
      new Promise<ClientHttpResponse>((resolve, reject) => {
        const [index, state] = [tries.length, {} as (typeof tries)[number]];
        tries.push(state);
        ending.detach = () => (state.isDetached = true);
        ending.end = () => reject(Object.assign(state, { isAborted: true }));
        const response = { status: 200, headers: { "holdfast-node": "n1" }, text: JSON.stringify({ index }) };
        setTimeout(resolve, [0, ...delaysMs][index], response);
      });
    const requests = createRequests({
      endpoints: ["http://balancer"],
      timeoutMs: 2_000,
      host: { ...fakeTimeHost, exchange },
    });
    await Promise.all([requests.request(read), vi.advanceTimersByTimeAsync(1)]);
    return { requests, tries };
  }

  it("takes the first try's response if every try is slow", async () => {
    const { requests, tries } = await clientWith([1_900, 1_900, 1_900]);

    const response = requests.request(read);
    await vi.advanceTimersByTimeAsync(1_900);

    expect([(await response).body, tries.length]).toEqual([{ index: 1 }, 4]);
  });

  it("leaves its first try open until that times out, without keeping the process alive", async () => {
    const { requests, tries } = await clientWith([60_000, 0]);

    const response = requests.request(read);
    await vi.advanceTimersByTimeAsync(600);

    expect([(await response).body, tries[1], pendingTimers.size]).toEqual([
      { index: 2 },
      { isDetached: true },
      0,
    ]);
    await vi.advanceTimersByTimeAsync(2_000);
    expect(tries[1]).toMatchObject({ isAborted: true });
  });
});

it("an acquire that is rejected for a quota is withdrawn if an earlier try can still be granted", async () => {
  const world = await createWorld();
  const results = [{ requestDelayMs: 8_000 }, { status: 429, body: { code: "limit" } }];
  const { holdfast } = new VirtualApplication(world, {
    faults: ({ kind }) => (kind === "POST claims" ? results.shift() : undefined),
  });

  await expect(world.until(holdfast.tryLock("a"))).rejects.toMatchObject({ code: "limit" });
  await world.advance(10_000);

  expect((await world.lock("a")).holders).toEqual([]);
});
