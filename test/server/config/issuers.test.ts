/** Tests `security.issuers` in the cluster file. */
import { expect, it } from "vitest";
import { parseClusterFile } from "../../../src/server/config/cluster-file.ts";
import { tokenNameOf } from "../../../src/server/config/token-template.ts";
import type { ClusterConfig } from "../../../src/server/config/types.ts";

const issuer = { url: "https://issuer.test", audience: "locks", token: "ci.{project}" };

function parse(security: object): ClusterConfig {
  const members = [{ id: "n1", peer: "127.0.0.1:7410", http: "127.0.0.1:7400" }];
  const text = JSON.stringify({ clusterName: "test", members, security });
  return parseClusterFile({ file: "/etc/holdfast/cluster.yaml", text, environment: {}, flags: new Map() })
    .config;
}

it("an issuer gets its defaults, string claims and absolute paths", () => {
  const issuers = [{ ...issuer, require: { owner: 7, protected: true }, keys: { ca: "sa/ca.crt" } }];

  expect(parse({ tls: "tls", issuers }).security.issuers).toEqual([
    {
      ...issuer,
      require: { owner: "7", protected: "true" },
      expiredGraceMs: 3_600_000,
      keys: { ca: "/etc/holdfast/sa/ca.crt" },
    },
  ]);
});

it.each<readonly [string, readonly object[], RegExp]>([
  ["no audience", [{ ...issuer, audience: undefined }], /audience is missing/],
  ["plain HTTP", [{ ...issuer, url: "http://issuer.test" }], /https:\/\//],
  ["an invalid port", [{ ...issuer, url: "https://issuer.test:x" }], /not a valid URL/],
  ["no prefix", [{ ...issuer, token: "{project}" }], /use a prefix/],
  ["claims without a dot between them", [{ ...issuer, token: "ci.{a}-{b}" }], /separated by dots/],
  ["a shared prefix", [issuer, { ...issuer, url: "https://other.test" }], /prefix ci, which another/],
  ["a repeated URL", [issuer, { ...issuer, token: "other.{project}" }], /listed twice/],
  ["two key sources", [{ ...issuer, keys: { file: "a", url: issuer.url } }], /cannot be combined/],
  ["a list as a required value", [{ ...issuer, require: { owner: [7] } }], /must be a scalar/],
  ["a misspelled key", [{ ...issuer, requires: {} }], /did you mean require\?/],
  ["a list as an entry", [[]], /issuers\[0\] must be/],
  ["17 entries", Array(17).fill(issuer), /at most 16/],
])("issuers with %s are rejected", (_name, issuers, message) => {
  expect(() => parse({ tls: "tls", issuers })).toThrow(message);
});

it("issuers without access control are rejected", () => {
  expect(() => parse({ issuers: [issuer] })).toThrowErrorMatchingInlineSnapshot(
    `[ConfigError: /etc/holdfast/cluster.yaml:1:125: security.issuers[0].url has no effect without access control: set security.tls]`,
  );
});

it.each([
  [{}, "missing or not a string"],
  [{ project: "\ud800" }, "not well-formed"],
  [{ project: "x".repeat(5_000) }, "exceeds"],
])("an unusable claim names no access token (%#)", (claims, why) => {
  expect(tokenNameOf(issuer.token, claims)).toEqual({ kind: "unnamed", why: expect.stringContaining(why) });
});
