/** Tests when and how an issuer's keys are fetched. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { Issuer } from "../../../src/server/identity/issuer.ts";
import { fetchKeys } from "../../../src/server/identity/issuers.ts";
import { isLive, parseJwks, type SigningKey } from "../../../src/server/identity/keys.ts";
import { authority, issued } from "../../support/certificates.ts";
import { issuerConfig, Signer } from "../../support/jwt.ts";

const jwks = { keys: [new Signer("a").jwk] };

describe("an issuer", () => {
  const keys = parseJwks(jwks);

  beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
  afterEach(() => void vi.useRealTimers());

  function start(respond: (signal: AbortSignal) => Promise<readonly SigningKey[]>) {
    const host = {
      log: vi.fn(),
      requestKeys: vi.fn(),
      shareKeys: vi.fn(),
      onKeysChanged: vi.fn(),
      fetchKeys: vi.fn((_, signal) => respond(signal)),
    };
    return { ...host, issuer: new Issuer(issuerConfig, { keys, fetchedWallMs: 0 }, host) };
  }

  it("is polled every five minutes until it is closed", async () => {
    const { issuer, fetchKeys: fetches, onKeysChanged } = start(async () => keys);

    await vi.advanceTimersByTimeAsync(601_000);
    issuer.close();
    await vi.advanceTimersByTimeAsync(601_000);

    expect(fetches).toHaveBeenCalledTimes(3);
    expect(onKeysChanged).not.toHaveBeenCalled();
  });

  it("is asked for an unknown key immediately, and then at most every ten seconds", async () => {
    const { issuer, fetchKeys: fetches } = start(async () => keys);
    const counts = new Map<number, number>();

    for (let ms = 0; ms < 25_000; ms += 100) {
      issuer.handleUnknownKey();
      await vi.advanceTimersByTimeAsync(100);
      counts.set(ms, fetches.mock.calls.length);
    }

    expect([0, 9_000, 11_000, 24_000].map((ms) => counts.get(ms))).toEqual([2, 2, 3, 4]);
  });

  it("is asked again after ten seconds if a response withdraws a key", async () => {
    const responses = [parseJwks({ keys: [new Signer("old").jwk] })];
    const { issuer } = start(async () => responses.pop() ?? keys);
    const liveKids = () => issuer.keys.filter(isLive).map(({ jwk }) => jwk["kid"]);

    await vi.advanceTimersByTimeAsync(9_000);
    expect(liveKids()).toEqual(["old"]);
    await vi.advanceTimersByTimeAsync(1_000);

    expect(liveKids()).toEqual(["a"]);
  });

  it("that publishes no usable key counts as failing, and its known keys are withdrawn", async () => {
    const { issuer, log } = start(async () => []);

    await vi.advanceTimersByTimeAsync(0);

    expect([issuer.isFailing, issuer.keys.filter(isLive)]).toEqual([true, []]);
    expect(log.mock.calls.map(([, event]) => event)).toEqual(["issuer-failed"]);
  });

  it("that publishes something other than a JWKS keeps its keys", async () => {
    const { issuer, log } = start(async () => parseJwks({ error: "maintenance" }));

    await vi.advanceTimersByTimeAsync(0);

    expect(issuer.keys).toBe(keys);
    expect(log.mock.lastCall?.[2].text).toContain('no "keys" array');
  });

  it("that is closed during a fetch is neither logged nor polled again", async () => {
    const {
      issuer,
      fetchKeys: fetches,
      log,
    } = start((signal) => once(signal, "abort").then(() => Promise.reject(signal.reason)));

    issuer.close();
    await vi.advanceTimersByTimeAsync(601_000);

    expect(log).not.toHaveBeenCalled();
    expect(fetches).toHaveBeenCalledTimes(1);
  });

  it("that hangs keeps its keys, is retried, and is logged once", async () => {
    const {
      issuer,
      fetchKeys: fetches,
      log,
    } = start(async (signal) => {
      await once(signal, "abort");
      throw new Error("timed out");
    });

    await vi.advanceTimersByTimeAsync(40_000);

    expect(fetches).toHaveBeenCalledTimes(3);
    expect(issuer.keys).toBe(keys);
    expect(log.mock.calls.map(([, event]) => event)).toEqual(["issuer-failed"]);
  });
});

describe("fetching keys", () => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-issuer-"));
  const files = { ca: join(directory, "ca.crt"), tokenFile: join(directory, "token") };
  const { certificate: cert, key } = issued("issuer");
  let url: string;
  let discovery: object;
  let respond: (response: ServerResponse) => void;
  const server = createServer({ cert, key }, (request, response) => {
    if (request.headers.authorization !== "Bearer secret") response.writeHead(403).end();
    else if (request.url === "/.well-known/openid-configuration") response.end(JSON.stringify(discovery));
    else respond(response);
  });
  const fetchWith = (keys: object = files, signal = new AbortController().signal): Promise<unknown> =>
    fetchKeys({ ...issuerConfig, url, keys }, signal);

  beforeAll(async () => {
    writeFileSync(files.ca, authority.certificate);
    writeFileSync(files.tokenFile, "secret\n");
    await once(server.listen(0, "127.0.0.1"), "listening");
    url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  });

  beforeEach(() => {
    discovery = { issuer: url, jwks_uri: `${url}keys` };
    respond = (response) => void response.end(JSON.stringify(jwks));
  });

  afterAll(() => {
    server.close().closeAllConnections();
    rmSync(directory, { recursive: true });
  });

  it("follows discovery, with the configured CA and bearer token", async () => {
    expect(await fetchWith()).toMatchObject([{ jwk: jwks.keys[0] }]);
    await expect(fetchWith({ ca: files.ca })).rejects.toThrow(/status 403/);
    await expect(fetchWith({ tokenFile: files.tokenFile })).rejects.toThrow(/certificate/);
  });

  it("rejects a discovery document for another issuer, or without HTTPS", async () => {
    discovery = { issuer: `${url}other`, jwks_uri: `${url}keys` };
    await expect(fetchWith()).rejects.toThrow(/names another issuer/);
    discovery = { issuer: url, jwks_uri: url.replace("https", "http") };
    await expect(fetchWith()).rejects.toThrow(/no https:\/\/ jwks_uri/);
  });

  it("follows no redirect, and reads no oversized document", async () => {
    respond = (response) => void response.writeHead(302, { location: `${url}keys` }).end();
    await expect(fetchWith()).rejects.toThrow(/status 302/);
    respond = (response) => void response.write(" ".repeat(300_000));
    await expect(fetchWith()).rejects.toThrow(/exceeds 262144 bytes/);
  });

  it("abandons an unfinished response when its signal aborts", async () => {
    const timeout = new AbortController();
    respond = (response) => void response.write("{", () => timeout.abort());

    await expect(fetchWith(files, timeout.signal)).rejects.toThrow(/timed out/);
  });

  it("does not quote a file that is not JSON", async () => {
    await expect(fetchWith({ file: files.tokenFile })).rejects.toThrow(/^the document is not JSON$/);
  });
});
