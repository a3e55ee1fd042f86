import { describe, expect, test } from "vitest";
import { formatDuration, parseDuration } from "../../../src/base/duration.ts";
import { formatAddress } from "../../../src/base/host-port.ts";
import {
  bindAddressOf,
  canonicalAddress,
  isLoopback,
  isWildcard,
  readAddress,
} from "../../../src/server/config/address.ts";
import { closest } from "../../../src/server/config/closest.ts";

describe("durations", () => {
  test.each([
    ["250ms", 250],
    ["10s", 10_000],
    ["5m", 300_000],
    ["1h30m", 5_400_000],
    ["1h2m3s4ms", 3_723_004],
    ["0", 0],
    ["0s", 0],
    ["10", 10_000],
    ["0.25", 250],
    ["1.5s", 1500],
    ["1.1s", 1100],
    ["0.5h", 1_800_000],
    ["90m", 5_400_000],
    ["1d", 86_400_000],
    ["1d12h", 129_600_000],
  ])("are parsed to milliseconds: %s is %d ms", (text, ms) => {
    expect(parseDuration(text)).toBe(ms);
  });

  test.each([
    "",
    "s",
    "-1s",
    "1w",
    "10 s",
    "s10",
    "1s1m",
    "1m1m",
    "1e3",
    "1,5s",
    "0.5ms",
    "0.0001",
    "∞",
    "9007199254740993",
  ])("rejects %j", (text) => {
    expect(parseDuration(text)).toBeUndefined();
  });

  test.each([
    [0, "0s"],
    [-5, "0s"],
    [250, "250ms"],
    [10_000, "10s"],
    [5_400_000, "1h30m"],
    [61_250, "1m1s250ms"],
  ])("formats %d ms as %s", (ms, text) => {
    expect(formatDuration(ms)).toBe(text);
  });

  test("formatting and parsing round-trip", () => {
    for (const ms of [1, 999, 1000, 59_999, 3_600_001, 86_399_999]) {
      expect(parseDuration(formatDuration(ms))).toBe(ms);
    }
  });
});

describe("addresses", () => {
  test.each([
    ["127.0.0.1:7400", "127.0.0.1", 7400],
    ["[::1]:7400", "::1", 7400],
    ["node-1.example.com:1", "node-1.example.com", 1],
    ["localhost:65535", "localhost", 65_535],
  ])("round-trip through parsing and formatting: %s", (text, host, port) => {
    const reading = readAddress(text);

    expect(reading).toEqual({ kind: "address", address: { host, port } });
    if (reading.kind === "address") expect(formatAddress(reading.address)).toBe(text);
  });

  test.each([
    ["127.0.0.1", /host:port/],
    ["127.0.0.1:", /the port must be a number/],
    [":7400", /host:port/],
    ["127.0.0.1:0", /between 1 and 65535/],
    ["127.0.0.1:65536", /between 1 and 65535/],
    ["127.0.0.1:74x", /number/],
    ["256.0.0.1:7400", /host:port/],
    ["127.1:7400", /host:port/],
    ["::1", /brackets and quotes: "\[::1\]:7400"/],
    ["[127.0.0.1]:7400", /brackets are only for IPv6/],
    ["http://127.0.0.1:7400", /127\.0\.0\.1:7400 without http/],
    ["a b:7400", /host:port/],
    ["-a:7400", /host:port/],
    ["", /host:port/],
  ])("rejects %j", (text, hint) => {
    const reading = readAddress(text);

    expect(reading.kind).toBe("wrong");
    if (reading.kind === "wrong") expect(reading.right).toMatch(hint);
  });

  test("binds localhost to 127.0.0.1, regardless of the system's resolver order", () => {
    expect(bindAddressOf({ host: "LocalHost", port: 1 })).toEqual({ host: "127.0.0.1", port: 1 });
    for (const host of ["::1", "0.0.0.0", "node-1"]) expect(bindAddressOf({ host, port: 1 }).host).toBe(host);
  });

  test("classifies loopback and wildcard hosts", () => {
    const loopback = [
      "127.0.0.1",
      "127.9.9.9",
      "localhost",
      "LOCALHOST",
      "::1",
      "0:0:0:0:0:0:0:1",
      "::ffff:127.0.0.1",
    ];
    const open = [
      "0.0.0.0",
      "::",
      "10.0.0.1",
      "128.0.0.1",
      "example.com",
      "localhost.example.com",
      "::2",
      "127.example.com",
    ];

    expect(loopback.filter((host) => !isLoopback(host))).toEqual([]);
    expect(open.filter((host) => isLoopback(host))).toEqual([]);
    expect(["0.0.0.0", "::", "0::0", "::1", "1.0.0.0"].map(isWildcard)).toEqual([
      true,
      true,
      true,
      false,
      false,
    ]);
  });

  test("canonicalizes equivalent spellings of an address", () => {
    expect(canonicalAddress({ host: "0:0::1", port: 1 })).toBe(canonicalAddress({ host: "::1", port: 1 }));
    expect(canonicalAddress({ host: "A.example", port: 1 })).toBe(
      canonicalAddress({ host: "a.example", port: 1 }),
    );
    expect(canonicalAddress({ host: "::1", port: 1 })).not.toBe(canonicalAddress({ host: "::1", port: 11 }));
  });
});

test("`closest` suggests the intended key for a typo and nothing for an unrelated word", () => {
  const words = ["tickMs", "heartbeatMs", "electionTimeoutMs"];

  expect(closest("ticMs", words)).toBe("tickMs");
  expect(closest("electiontimeoutms", words)).toBe("electionTimeoutMs");
  expect(closest("hartbeatMs", words)).toBe("heartbeatMs");
  expect(closest("colour", words)).toBeUndefined();
});
