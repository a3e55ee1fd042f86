/** What a response to an earlier try means for a request that has been resent. */
import { expect, it } from "vitest";
import { OpenTries } from "../../../../src/clients/typescript/routing/open-tries.ts";
import type { TryResult } from "../../../../src/clients/typescript/transport/classify.ts";

it.each([
  ["A late grant ends the request", 200, {}, true],
  ["A late 401 does not, because the resend may have a newer token", 401, { code: "unauthenticated" }, false],
])("%s", async (_, status, body, isEnded) => {
  const open = new OpenTries();
  const first = { address: { url: "http://a" }, request: {} } as Parameters<OpenTries["wait"]>[0];
  let respond: (result: TryResult) => void = () => undefined;
  const pending = new Promise<TryResult>((resolve) => (respond = resolve));
  const waiting = open.wait(first, pending);
  first.leave?.();
  await waiting;

  respond({ kind: "response", response: { status, body, text: "" } } as TryResult);
  await pending;

  expect(open.winner !== undefined).toBe(isEnded);
});
