/** Tests which subject alternative names identify a member. */
import { describe, expect, it } from "vitest";
import { memberIn } from "../../../src/server/certs/member-name.ts";

const dns = "dns:{id}.locks.example";
const uri = "uri:spiffe://example.org/holdfast/{id}";

describe("a certificate's names", () => {
  it.each([
    [dns, "DNS:n1.locks.example, DNS:locks.example, IP Address:10.0.0.1"],
    [dns, "DNS:n1.Locks.Example"],
    [dns, "DNS:*.locks.example, DNS:n1.locks.example"],
    [dns, "URI:holdfast://test/n1"],
    [dns, "URI:holdfast://test/n1, DNS:n1.locks.example"],
    [uri, "URI:spiffe://example.org/holdfast/n1"],
    ["uri:urn:holdfast:{id}", "URI:urn:holdfast:n1"],
  ])("identify n1 under %s: %s", (memberIdentity, subjectAltName) => {
    const named = memberIn({ subjectAltName }, { clusterName: "test", memberIdentity });

    expect(named).toEqual({ clusterName: "test", id: "n1" });
  });

  it.each([
    [undefined, "DNS:n1.locks.example"],
    [dns, "DNS:*.locks.example"],
    [dns, "DNS:n*.locks.example"],
    [dns, "DNS:.locks.example"],
    [dns, "DNS:n1.locks.example.org"],
    [dns, "DNS:n1.billing.example"],
    [dns, "URI:n1.locks.example"],
    [dns, "DNS:n1.locks.example, DNS:n2.locks.example"],
    [dns, "DNS:n1.locks.example, URI:holdfast://test/n2"],
    [dns, 'DNS:"a\\u002c DNS:n1.locks.example"'],
    [uri, "URI:spiffe://example.org/holdfast/n1/sidecar"],
    [uri, "URI:spiffe://example.org/Holdfast/n1"],
  ])("identify no member under %s: %s", (memberIdentity, subjectAltName) => {
    expect(memberIn({ subjectAltName }, { clusterName: "test", memberIdentity })).toBeUndefined();
  });
});
