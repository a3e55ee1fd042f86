import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { ErrorReply, ok, type RedisReply } from "../../../../src/server/frontend/redis/reply.ts";
import {
  encodeReply,
  RequestReader,
  RespProtocolError,
  requestLimits,
} from "../../../../src/server/frontend/redis/resp.ts";
import { check } from "../../../support/prop.ts";

function bytesOf(requests: readonly (readonly string[])[]): Buffer {
  const encoded = requests.map(
    (args) => `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join("")}`,
  );
  return Buffer.from(encoded.join(""), "latin1");
}

const anyBytes = fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes).toString("latin1"));

describe("the RESP request reader", () => {
  it("parses requests correctly regardless of chunk boundaries", () => {
    check(
      fc.property(
        fc.array(fc.array(anyBytes, { minLength: 1, maxLength: 5 }), { maxLength: 5 }),
        fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 9 }),
        (requests, sizes) => {
          const bytes = bytesOf(requests);
          const reader = new RequestReader();
          const seen: (readonly string[])[] = [];
          for (let at = 0, i = 0; at < bytes.length; i++) {
            const size = sizes[i % sizes.length] ?? 1;
            seen.push(...reader.take(bytes.subarray(at, at + size)));
            at += size;
          }
          expect(seen).toEqual(requests);
        },
      ),
      300,
      300,
    );
  });

  it("accepts the inline commands that proxy health checks send", () => {
    const reader = new RequestReader();

    const seen = ["PI", "NG\r\n", "info replication\r\n", "*1\r\n$4\r\nPING\r\nQUIT\r\n"].map((text) => [
      ...reader.take(Buffer.from(text)),
    ]);

    expect(seen).toEqual([[], [["PING"]], [["info", "replication"]], [["PING"], ["QUIT"]]]);
  });

  it("throws only protocol errors for malformed or oversized input", () => {
    const read = (text: string): unknown => [...new RequestReader().take(Buffer.from(text, "latin1"))];
    for (const text of [
      "SET k v\r\n",
      "*x\r\n",
      "*1\r\n:5\r\n",
      "*-1\r\n",
      "*1025\r\n",
      `*1\r\n$${requestLimits.wordBytes + 1}\r\n`,
    ])
      expect(() => read(text), text).toThrow(RespProtocolError);
    const many = Math.ceil(requestLimits.requestBytes / requestLimits.wordBytes) + 1;
    const large = `*${many}\r\n${`$${requestLimits.wordBytes}\r\n${"x".repeat(requestLimits.wordBytes)}\r\n`.repeat(many)}`;
    expect(() => read(large)).toThrow("request too large");
    check(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        try {
          read(Buffer.from(bytes).toString("latin1"));
        } catch (error) {
          expect(error).toBeInstanceOf(RespProtocolError);
        }
      }),
      500,
      500,
    );
  });

  it("takes linear time to read a large request that arrives in small chunks", () => {
    const bytes = bytesOf([Array.from({ length: 16 }, () => "x".repeat(requestLimits.wordBytes - 100))]);
    const reader = new RequestReader();
    let parsed = 0;
    for (let at = 0; at < bytes.length; at += 1_400)
      parsed += [...reader.take(bytes.subarray(at, at + 1_400))].length;

    expect(parsed).toBe(1);
  });
});

it("replies are encoded as RESP2 or RESP3, and an error message cannot inject a reply", () => {
  const reply: RedisReply = [ok, "a", 5, null, new ErrorReply("ERR a\r\n+OK"), new Map([["k", "v"]])];

  expect(encodeReply(reply, 2)).toBe(
    "*6\r\n+OK\r\n$1\r\na\r\n:5\r\n$-1\r\n-ERR a +OK\r\n*2\r\n$1\r\nk\r\n$1\r\nv\r\n",
  );
  expect(encodeReply(reply, 3)).toBe(
    "*6\r\n+OK\r\n$1\r\na\r\n:5\r\n_\r\n-ERR a +OK\r\n%1\r\n$1\r\nk\r\n$1\r\nv\r\n",
  );
});
