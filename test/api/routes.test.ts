import { describe, expect, it } from "vitest";
import { matchRoute, routeIds, routeOf } from "../../src/api/routes.ts";

describe("route matching", () => {
  it.each([
    ["POST", "/v1/sessions", "open-session", ""],
    ["GET", "/v1/sessions", "list-sessions", ""],
    ["GET", "/v1/sessions/abc", "get-session", "abc"],
    ["POST", "/v1/sessions/abc:keepalive", "keep-alive", "abc"],
    ["DELETE", "/v1/sessions/abc", "close-session", "abc"],
    ["POST", "/v1/locks/user:42:acquire", "acquire-lock", "user:42"],
    ["POST", "/v1/locks/user%3A42:acquire", "acquire-lock", "user%3A42"],
    ["POST", "/v1/locks/a/b/c:acquire", "acquire-lock", "a/b/c"],
    ["POST", "/v1/locks/x:acquire:acquire", "acquire-lock", "x:acquire"],
    ["POST", "/v1/locks/x%3Aacquire:acquire", "acquire-lock", "x%3Aacquire"],
    ["GET", "/v1/locks/user:42", "get-lock", "user:42"],
    ["GET", "/v1/locks/x:acquire", "get-lock", "x:acquire"],
    ["GET", "/v1/locks/a//b", "get-lock", "a//b"],
    ["GET", "/v1/locks/", "get-lock", ""],
    ["GET", "/v1/locks", "list-locks", ""],
    ["GET", "/v1/oldest", "get-oldest", ""],
    ["POST", "/v1/claims", "claim", ""],
    ["GET", "/v1/claims/c_1", "get-claim", "c_1"],
    ["DELETE", "/v1/claims/c_1", "release-claim", "c_1"],
    ["GET", "/v1/cluster", "get-cluster", ""],
    ["POST", "/v1/cluster:transfer-leadership", "transfer-leadership", ""],
    ["POST", "/v1/cluster:snapshot", "make-snapshot", ""],
    ["GET", "/v1/cluster/backup", "get-backup", ""],
    ["POST", "/v1/cluster/members", "post-members", ""],
    ["DELETE", "/v1/cluster/members/n2", "delete-member", "n2"],
    ["GET", "/livez", "livez", ""],
    ["GET", "/readyz", "readyz", ""],
    ["GET", "/stopz", "stopz", ""],
    ["GET", "/openapi.json", "get-openapi", ""],
    ["GET", "/metrics", "get-metrics", ""],
    ["GET", "/", "get-page", ""],
    ["GET", "/page/main.js", "get-page-file", "main.js"],
  ])("%s %s matches %s", (method, path, id, param) => {
    expect(matchRoute(method, path)).toEqual({ kind: "route", id, param });
  });

  it.each([
    ["/v1/locks/x", ["acquire"]],
    ["/v1/locks/x:frobnicate", ["acquire"]],
    ["/v1/locks/x:acquire/y", ["acquire"]],
    // An encoded colon is part of the name, so this path has no verb.
    ["/v1/locks/x%3Aacquire", ["acquire"]],
    ["/v1/locks/x:Acquire", ["acquire"]],
    ["/v1/locks/x:acquir%65", ["acquire"]],
    ["/v1/sessions/abc", ["keepalive", "kill"]],
    ["/v1/sessions/abc:revoke", ["keepalive", "kill"]],
    ["/v1/claims/c_1", ["shrink", "note", "reserve-note", "start-attempt", "report", "revoke", "sign"]],
    [
      "/v1/claims/c_1:convert",
      ["shrink", "note", "reserve-note", "start-attempt", "report", "revoke", "sign"],
    ],
    ["/v1/sequencers", ["check"]],
    ["/v1/cluster", ["transfer-leadership", "snapshot", "confirm-backup"]],
    ["/v1/cluster:restart", ["transfer-leadership", "snapshot", "confirm-backup"]],
  ])("rejects POST %s as an unknown verb and lists the valid verbs", (path, verbs) => {
    expect(matchRoute("POST", path)).toEqual({ kind: "unknown-verb", verbs });
  });

  it.each([
    ["PUT", "/v1/locks/x", ["GET", "HEAD", "POST"]],
    ["HEAD", "/v1/cluster/backup", ["GET"]],
    ["DELETE", "/v1/locks", ["GET", "HEAD"]],
    ["POST", "/v1/locks", ["GET", "HEAD"]],
    ["PATCH", "/v1/sessions", ["GET", "HEAD", "POST"]],
    ["PUT", "/v1/sessions/abc", ["DELETE", "GET", "HEAD", "POST"]],
    ["GET", "/v1/sessions/abc:keepalive", ["POST"]],
    ["GET", "/v1/cluster:transfer-leadership", ["POST"]],
    ["PUT", "/v1/claims/c_1", ["DELETE", "GET", "HEAD", "POST"]],
    ["GET", "/v1/batch", ["POST"]],
    ["DELETE", "/v1/cluster/settings", ["GET", "HEAD", "PUT"]],
    ["POST", "/v1/sessions/abc/claims", ["GET", "HEAD"]],
    ["POST", "/livez", ["GET", "HEAD"]],
    ["OPTIONS", "/readyz", ["GET", "HEAD"]],
  ])("rejects %s %s and lists the allowed methods", (method, path, allow) => {
    expect(matchRoute(method, path)).toEqual({ kind: "wrong-method", allow });
  });

  it.each([
    ["GET", "/page"],
    ["GET", "/page/"],
    ["GET", "/page/a/b.js"],
    ["GET", ""],
    ["GET", "*"],
    ["GET", "/v1"],
    ["GET", "/v1/"],
    ["GET", "/v1/lock"],
    ["GET", "/V1/locks"],
    ["GET", "/v1/sessions/"],
    ["GET", "/v1/sessions/a/b"],
    ["GET", "/v1/claims/"],
    ["GET", "/v1/claims/a/b"],
    ["GET", "/v1/sessions//claims"],
    ["GET", "/v1/sessions/a/claims/b"],
    ["GET", "/v1/sessions/a:b/claims"],
    ["GET", "/v1/watch"],
    ["GET", "/metrics/"],
    ["POST", "/openapi.json/x"],
    ["GET", "//v1/locks"],
    ["GET", "/acquire-lock"],
    ["GET", "/livez/"],
  ])("%s %s matches no route", (method, path) => {
    expect(matchRoute(method, path)).toEqual({ kind: "none" });
  });
});

describe("the route table", () => {
  it("resolves each route's path to that route", () => {
    for (const id of routeIds) {
      const { method, path, verb } = routeOf(id);
      const raw = path.replace(/\{[^}]*\}/, "some-thing") + (verb === undefined ? "" : `:${verb}`);

      expect(matchRoute(method, raw)).toMatchObject({ kind: "route", id });
    }
  });

  it("has custom verbs only on POST routes, and no body on GET routes", () => {
    for (const id of routeIds) {
      const { method, verb, body } = routeOf(id);

      if (verb !== undefined) expect([id, method]).toEqual([id, "POST"]);
      if (method === "GET") expect([id, body]).toEqual([id, undefined]);
    }
  });

  it("rejects unknown fields in all bodies and query strings, except in health check queries", () => {
    for (const id of routeIds) {
      const { body, query } = routeOf(id);

      // Setting names are validated against a separate table.
      if (body !== undefined && id !== "put-settings")
        expect([id, body.additionalProperties]).toEqual([id, false]);
      if (id !== "livez" && id !== "readyz" && id !== "stopz")
        expect([id, query.additionalProperties]).toEqual([id, false]);
    }
  });
});

it("a route declares a long poll or a generated ID exactly if its schema has that field", () => {
  for (const id of routeIds) {
    const { query, body, pollMsDefault, generates } = routeOf(id);
    const fields = (body ?? query).properties ?? {};

    expect(pollMsDefault !== undefined, id).toBe("pollMs" in fields);
    expect(generates === "claimId", id).toBe("claimId" in fields);
  }
});
