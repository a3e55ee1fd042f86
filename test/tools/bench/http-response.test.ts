/** Tests the load generator's HTTP response parser with arbitrary chunk boundaries and malformed input. */
import { describe, expect, it } from "vitest";
import { bodyBytesMax, headBytesMax, headerOf, ResponseError, ResponseParser } from "./http-response.ts";

// The first body contains a two-byte character, so it has 22 characters and 23 bytes.
const stream = Buffer.from(
  'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\ncontent-length: 23\r\nConnection: keep-alive\r\n\r\n{"state":"held","ö":1}' +
    "HTTP/1.1 307 Temporary Redirect\r\nLocation: http://127.0.0.1:7400/v1/x\r\nContent-Length: 0\r\n\r\n" +
    "HTTP/1.1 204 No Content\r\n\r\n",
);

function statusesOf(chunks: readonly Buffer[]): readonly (readonly [number, string])[] {
  const parser = new ResponseParser();
  const found = chunks.flatMap((chunk) => parser.push(chunk));
  expect(parser.hasPartialResponse).toBe(false);
  return found.map(({ status, body }) => [status, body] as const);
}

const expected = [
  [200, '{"state":"held","ö":1}'],
  [307, ""],
  [204, ""],
];

describe("the benchmark's HTTP response parser", () => {
  it("parses the same responses whether the input arrives in one chunk or byte by byte", () => {
    expect(statusesOf([stream])).toEqual(expected);
    expect(statusesOf(Array.from(stream, (byte) => Buffer.from([byte])))).toEqual(expected);
  });

  it("parses the same responses for every split of the stream into two chunks", () => {
    for (let cut = 1; cut < stream.length; cut++)
      expect(statusesOf([stream.subarray(0, cut), stream.subarray(cut)])).toEqual(expected);
  });

  it("looks up headers case-insensitively, and returns undefined for a missing one", () => {
    const [, redirect] = new ResponseParser().push(stream);
    if (redirect === undefined) throw new Error("no second response");

    expect(headerOf(redirect, "location")).toBe("http://127.0.0.1:7400/v1/x");
    expect(headerOf(redirect, "retry-after")).toBeUndefined();
  });

  it("buffers an incomplete response until the rest arrives", () => {
    const parser = new ResponseParser();

    expect(parser.push(Buffer.from("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n1234"))).toEqual([]);
    expect(parser.hasPartialResponse).toBe(true);
    expect(parser.push(Buffer.from("5")).map(({ body }) => body)).toEqual(["12345"]);
  });
});

describe("the benchmark's HTTP response parser, given malformed input,", () => {
  const garbage = [
    ["another protocol", "SSH-2.0-OpenSSH_9.2\r\n"],
    ["HTTP/1.0", "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n"],
    ["a non-numeric status", "HTTP/1.1 abc OK\r\nContent-Length: 0\r\n\r\n"],
    ["an interim response", "HTTP/1.1 100 Continue\r\n\r\n"],
    ["a chunked body", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"],
    ["a body without Content-Length", "HTTP/1.1 200 OK\r\n\r\n"],
    ["an oversized body", `HTTP/1.1 200 OK\r\nContent-Length: ${bodyBytesMax + 1}\r\n\r\n`],
    ["oversized headers", `HTTP/1.1 200 OK\r\nX: ${"x".repeat(headBytesMax)}`],
  ] as const;

  for (const [what, text] of garbage)
    it(`rejects ${what}, both in one chunk and byte by byte`, () => {
      expect(() => new ResponseParser().push(Buffer.from(text))).toThrow(ResponseError);
      const parser = new ResponseParser();
      expect(() => {
        for (const byte of Buffer.from(text)) parser.push(Buffer.from([byte]));
      }).toThrow(ResponseError);
    });

  it("throws as soon as the first bytes do not match a status line", () => {
    expect(() => new ResponseParser().push(Buffer.from("HTP"))).toThrow(ResponseError);
  });

  it("rejects garbage after a valid response", () => {
    const parser = new ResponseParser();

    expect(() => parser.push(Buffer.from("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}junk"))).toThrow(
      ResponseError,
    );
  });
});
