/**
 * Every request that passes HTTP validation must be decodable by every replica. An undecodable committed
 * entry would crash all replicas, even after each restart. The risk arises because schemas count characters,
 * whereas the log format counts UTF-16 code units.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import { decodeCommand, encodeCommand } from "../../../../../src/core/codec/command.ts";
import type { Command } from "../../../../../src/core/locks/commands.ts";
import type { Proposal } from "../../../../../src/server/node/contract.ts";
import { delegate, type ServerFixture, startServer } from "../../harness.ts";

let server: ServerFixture;
let proposals: Proposal[] = [];

beforeAll(async () => {
  server = await startServer({
    // Record the proposal without submitting it. The driver would also reject an undecodable proposal, but
    // this test is about HTTP validation.
    wrap: (node) =>
      delegate(node, {
        propose(proposal, reply) {
          proposals.push(proposal);
          reply({ kind: "overloaded", reason: "queue" });
        },
      }),
  });
});

afterAll(() => server.close());

/** Some of these take two UTF-16 code units. All are valid in JSON. */
const characters = ["x", "ä", "漢", "😀", "\u{10ffff}"];
const lengths = [1, 64, 65, 127, 128, 129, 255, 256, 257, 512];

it.each([
  ["owner", (text: string) => ["/v1/locks/a:acquire", { owner: text }] as const],
  ["label", (text: string) => ["/v1/sessions", { label: text }] as const],
  ["metadata", (text: string) => ["/v1/locks/a:acquire", { metadata: { [text]: text } }] as const],
  ["lock", (text: string) => ["/v1/claims", { lock: text }] as const],
  ["semaphore", (text: string) => ["/v1/claims", { semaphore: text, capacity: 1 }] as const],
  ["reason", (text: string) => ["/v1/sessions/0123456789abcdef:kill", { reason: text }] as const],
])("the %s field is either rejected by validation or decodable by every replica", async (_, request) => {
  proposals = [];
  let rejected = 0;
  for (const character of characters) {
    for (const length of lengths) {
      const [path, body] = request(character.repeat(length));
      const sessionId =
        path === "/v1/sessions" || path.endsWith(":kill") ? {} : { sessionId: "some-session-of-mine" };
      const { status } = await server.request("POST", path, { ...sessionId, ...body });
      expect([422, 503]).toContain(status);
      if (status === 422) rejected++;
    }
  }

  expect(proposals.length + rejected).toBe(characters.length * lengths.length);
  expect(proposals.length).toBeGreaterThan(5);
  for (const proposal of proposals) {
    const command = { ...proposal, wallMs: 1 } as Command;
    expect(decodeCommand(encodeCommand(command))).toEqual(command);
  }
});
