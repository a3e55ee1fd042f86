/** Outbound requests, against a service and a CONNECT proxy on loopback. */
import { once } from "node:events";
import { createServer as createProxy } from "node:http";
import { createServer } from "node:https";
import { type AddressInfo, connect, type Server, type Socket } from "node:net";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { getJson } from "../../src/server/outbound.ts";
import { authority, issued } from "../support/certificates.ts";

async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** Responds with these statuses, and then with 200. */
function startService(statuses: number[] = []): Promise<number> {
  const { certificate: cert, key } = issued("service");
  return listen(
    createServer({ cert, key }, (_, response) => response.writeHead(statuses.shift() ?? 200).end("[1]")),
  );
}

/** Returns the `Proxy-Authorization` of each tunnel so far. */
async function startProxy(handle: (socket: Socket) => unknown, prefix = "http://"): Promise<unknown[]> {
  const tunnels: unknown[] = [];
  const proxy = createProxy().on("connect", (request, socket: Socket) => {
    tunnels.push(request.headers["proxy-authorization"]);
    handle(socket);
  });
  vi.stubEnv("https_proxy", `${prefix}user:secret@127.0.0.1:${await listen(proxy)}`);
  return tunnels;
}

const tunnelTo = (port: number) => (socket: Socket) => {
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  socket.pipe(connect(port, "127.0.0.1").on("error", () => {})).pipe(socket);
};

const blockedPort = () => listen(createProxy().on("connection", (socket) => socket.destroy()));

const get = (port: number, attemptsMax = 1, host = "127.0.0.1") =>
  getJson(new URL(`https://${host}:${port}`), {
    headers: {},
    ca: authority.certificate,
    signal: new AbortController().signal,
    attemptsMax,
  });

beforeEach(() => {
  for (const name of Object.keys(process.env)) if (/proxy$/i.test(name)) vi.stubEnv(name, "");
  return () => void vi.unstubAllEnvs();
});

describe("an outbound request", () => {
  it("is retried after a transient status only", async () => {
    expect(await get(await startService([503, 429]), 3)).toEqual([1]);
    await expect(get(await startService([403]), 3)).rejects.toThrow("status 403");
  });

  it.each(["http://", ""])("reaches a service through a proxy written with %j", async (prefix) => {
    const tunnels = await startProxy(tunnelTo(await startService()), prefix);

    expect(await get(await blockedPort())).toEqual([1]);
    expect(tunnels).toEqual([`Basic ${btoa("user:secret")}`]);
  });

  it("accepts a proxy's password with both escapes and a bare percent sign", async () => {
    const tunnels = await startProxy(tunnelTo(await startService()));
    vi.stubEnv("https_proxy", process.env["https_proxy"]?.replace("secret", "100%sure%40"));

    expect(await get(await blockedPort())).toEqual([1]);
    expect(tunnels).toEqual([`Basic ${btoa("user:100%sure@")}`]);
  });

  it("checks the certificate against the service's address, and keeps the proxy's password secret", async () => {
    await startProxy(tunnelTo(await startService()));

    const error = String(await get(await blockedPort(), 1, "[::1]").catch(String));

    expect(error).toMatch(/does not match.* through the proxy/);
    expect(error).not.toContain("secret");
  });

  it("does not take a proxy's own response for the service's", async () => {
    await startProxy((socket) =>
      socket.end("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n[2]"),
    );

    await expect(get(await blockedPort())).rejects.toThrow("without TLS through the proxy");
  });

  it("fails if the proxy switches protocols", async () => {
    await startProxy((socket) =>
      socket.write("HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n"),
    );

    await expect(get(await blockedPort())).rejects.toThrow("through the proxy");
  });

  it("skips the proxy for a host in no_proxy", async () => {
    const tunnels = await startProxy(() => {});
    vi.stubEnv("no_proxy", "other.test, 127.0.0.1");

    expect([await get(await startService()), tunnels]).toEqual([[1], []]);
  });

  it.each([
    ["denies it", (socket: Socket) => socket.end("HTTP/1.1 403 Forbidden\r\n\r\n")],
    ["disconnects", (socket: Socket) => socket.destroy()],
    ["is silent", () => {}],
  ])("connects directly, and leaves no tunnel open, if the proxy %s", async (_, handle) => {
    const sockets: Socket[] = [];
    await startProxy((socket) => sockets.push(socket.resume()) && handle(socket));

    expect(await get(await startService())).toEqual([1]);
    await expect.poll(() => sockets.filter((one) => one.readable)).toEqual([]);
  });

  it("connects directly if the variable is malformed", async () => {
    vi.stubEnv("https_proxy", "http://[");

    expect(await get(await startService())).toEqual([1]);
  });
});
