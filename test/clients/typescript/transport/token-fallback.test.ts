/** Tests which 401 responses reach the caller while a node cannot verify the newest JWT. */
import { expect, it } from "vitest";
import { TokenFallback } from "../../../../src/clients/typescript/transport/token-fallback.ts";

const unverified = { status: 503, headers: {}, text: '{"reason":"jwt-key"}' };
const expired = { status: 401, headers: {}, text: '{"reason":"expired"}' };

function duringIssuerOutage() {
  const fallback = new TokenFallback();
  for (const token of ["older", "old"]) fallback.accept(fallback.choose(token));
  fallback.record(fallback.choose("new"), unverified);
  return fallback;
}

it("hides the expiry of a JWT that an open connection still uses", () => {
  expect(duringIssuerOutage().record("old", expired)).toEqual(unverified);
});

it("hides the expiry of a fallback that was replaced while its request was in flight", () => {
  const fallback = duringIssuerOutage();
  const sent = fallback.choose("new");
  fallback.accept("older");
  expect([sent, fallback.choose("new")]).toEqual(["old", "older"]);
  expect(fallback.record(sent, expired)).toEqual(unverified);
});

it.each(["old", "new", "newer"])("reports the expiry of the application's own JWT: %s", (token) => {
  const fallback = duringIssuerOutage();
  fallback.choose(token);
  expect(fallback.record(token, expired)).toEqual(expired);
});
