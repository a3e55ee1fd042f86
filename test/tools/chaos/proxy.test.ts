import { connect, createServer, type Server, type Socket } from "node:net";
import { afterEach, expect, it } from "vitest";
import { pause, until } from "../../support/wait.ts";
import { Network } from "./network.ts";
import { createProxy, type Proxy, Valve } from "./proxy.ts";

const open: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close();
});

interface End {
  readonly socket: Socket;
  /** Returns all data received so far. */
  read(): string;
  readonly isClosed: () => boolean;
}

function endOf(socket: Socket): End {
  let text = "";
  let isClosed = false;
  socket.setEncoding("utf8").on("data", (chunk: string) => {
    text += chunk;
  });
  socket.on("error", () => {});
  socket.on("close", () => {
    isClosed = true;
  });
  open.push(() => socket.destroy());
  return { socket, read: () => text, isClosed: () => isClosed };
}

interface ProxiedConnection {
  readonly near: End;
  readonly far: End;
  readonly up: Valve;
  readonly down: Valve;
  readonly proxy: Proxy;
}

async function listening(): Promise<{
  readonly server: Server;
  readonly port: number;
  readonly ends: End[];
}> {
  const ends: End[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => void ends.push(endOf(socket)));
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  open.push(() => server.close());
  return { server, port: (server.address() as { port: number }).port, ends };
}

function dial(address: string): End {
  const [host = "", port = ""] = address.split(":");
  return endOf(connect({ host, port: Number(port) }));
}

async function openProxied(): Promise<ProxiedConnection> {
  const { port, ends } = await listening();
  const [up, down] = [new Valve(), new Valve()];
  const proxy = await createProxy({ target: { host: "127.0.0.1", port }, up, down });
  open.push(() => proxy.close());
  const near = dial(proxy.address);
  await until(() => ends.length === 1);
  return { near, far: ends[0] as End, up, down, proxy };
}

it("the chaos proxy forwards both data and TCP half-close in each direction", async () => {
  const { near, far } = await openProxied();

  near.socket.write("to ");
  far.socket.write("back ");
  near.socket.end("the end");
  await until(() => far.read() === "to the end" && far.socket.readableEnded);

  await until(() => near.read() === "back ");
  far.socket.end("too");
  await until(() => near.isClosed());
  expect(near.read()).toBe("back too");
});

it("the chaos proxy can drop data in only one direction of a connection", async () => {
  const { near, far, up, proxy } = await openProxied();

  up.apply({ passes: "swallow" });
  near.socket.write("lost");
  far.socket.write("heard");
  await until(() => near.read() === "heard");
  await pause(50);

  expect(far.read()).toBe("");
  expect([near.isClosed(), far.isClosed()]).toEqual([false, false]);
  expect(proxy.connections).toBe(1);
});

it("when a link heals, the chaos proxy resets only the connections that lost data", async () => {
  const [broken, intact] = [await openProxied(), await openProxied()];

  const heals = [broken.up.apply({ passes: "swallow" }), intact.up.apply({ passes: "swallow" })];
  broken.near.socket.write("lost");
  await pause(50);
  for (const heal of heals) heal();

  await until(() => broken.near.isClosed() && broken.far.isClosed());
  intact.near.socket.write("still here");
  await until(() => intact.far.read() === "still here");
  expect(broken.far.read()).toBe("");
});

it("the chaos proxy delivers held data complete and in order once the link heals", async () => {
  const { near, far, up } = await openProxied();

  const heal = up.apply({ passes: "hold" });
  for (let i = 0; i < 100; i++) near.socket.write(`${i} `);
  await pause(50);
  expect(far.read()).toBe("");
  heal();

  const all = Array.from({ length: 100 }, (_, i) => `${i} `).join("");
  await until(() => far.read() === all);
});

it("overlapping link faults apply the most severe effect and can be undone separately", async () => {
  const valve = new Valve();

  const slow = valve.apply({ delayMs: 20, bytesPerSecond: 1_000 });
  const slower = valve.apply({ delayMs: 30, bytesPerSecond: 5_000 });
  const held = valve.apply({ passes: "hold" });
  const lost = valve.apply({ passes: "swallow" });
  expect(valve.flow).toEqual({ passes: "swallow", delayMs: 50, bytesPerSecond: 1_000 });

  lost();
  expect(valve.flow.passes).toBe("hold");
  held();
  slow();
  slow();
  expect(valve.flow).toEqual({ passes: "all", delayMs: 30, bytesPerSecond: 5_000 });
  slower();
  expect(valve.flow.bytesPerSecond).toBe(Number.POSITIVE_INFINITY);
});

it("the chaos proxy applies latency and a rate limit to one direction only", async () => {
  const { near, far, up } = await openProxied();

  up.apply({ delayMs: 80, bytesPerSecond: 10_000 });
  const since = performance.now();
  near.socket.write("x".repeat(1_000));
  await until(() => far.read().length === 1_000);
  expect(performance.now() - since).toBeGreaterThanOrEqual(170);

  up.apply({ delayMs: 3_600_000 });
  far.socket.write("at once");
  await until(() => near.read() === "at once");
});

it("a connection opened through a cut link is not refused, but receives nothing", async () => {
  const { up, down, proxy } = await openProxied();

  up.apply({ passes: "swallow" });
  down.apply({ passes: "swallow" });
  const late = dial(proxy.address);
  late.socket.write("anybody?");
  await pause(80);

  expect([late.read(), late.isClosed()]).toEqual(["", false]);
});

it("a connection reset behind a cut link is not propagated until the link heals", async () => {
  const { near, far, down } = await openProxied();

  const heal = down.apply({ passes: "swallow" });
  far.socket.resetAndDestroy();
  await pause(80);
  expect(near.isClosed()).toBe(false);
  heal();

  await until(() => near.isClosed());
});

it("the chaos proxy refuses connections while its target is down, unless the link is cut", async () => {
  const { proxy, up } = await openProxied();

  proxy.setTargetUp(false);
  const refused = dial(proxy.address);
  await until(() => refused.isClosed());

  up.apply({ passes: "swallow" });
  await pause(20);
  const silent = dial(proxy.address);
  await pause(80);
  expect(silent.isClosed()).toBe(false);
});

it("resetting the chaos proxy closes both ends of a connection with ECONNRESET", async () => {
  const { near, far, proxy } = await openProxied();
  let error: NodeJS.ErrnoException | undefined;
  near.socket.on("error", (one) => {
    error = one;
  });

  proxy.reset();

  await until(() => near.isClosed() && far.isClosed());
  expect(error?.code).toBe("ECONNRESET");
  expect(proxy.connections).toBe(0);
});

it("cutting a directed link blocks only that direction, on both connections between the two members", async () => {
  const [a, b, c] = await Promise.all([listening(), listening(), listening()]);
  const portsOf = (id: string, { port }: { readonly port: number }) => ({
    id,
    peerPort: port,
    httpPort: port,
  });
  const network = await Network.open([portsOf("a", a), portsOf("b", b), portsOf("c", c)]);
  open.push(() => network.close());
  // The dialer sends its name, so that its connection can be identified among the accepted connections.
  const between = async (from: string, to: string, accepted: End[]) => {
    const near = dial(network.peerAddress(from, to));
    near.socket.write(from);
    await until(() => accepted.some((end) => end.read() === from));
    return { near, far: accepted.find((end) => end.read() === from) as End };
  };
  const ab = await between("a", "b", b.ends);
  const ba = await between("b", "a", a.ends);
  const ac = await between("a", "c", c.ends);

  network.disturb("a", "b", { passes: "swallow" });
  for (const { near, far } of [ab, ba, ac]) {
    near.socket.write("!");
    far.socket.write("?");
  }
  await until(
    () =>
      ab.near.read() === "?" && ba.far.read() === "b!" && ac.far.read() === "a!" && ac.near.read() === "?",
  );
  await pause(50);

  expect(ab.far.read()).toBe("a");
  expect(ba.near.read()).toBe("");
});

it("the chaos proxy leaks no socket when resetting a connection right after forwarding a FIN", async () => {
  const sockets = (): number =>
    process.getActiveResourcesInfo().filter((what) => what === "TCPSocketWrap").length;
  // Sockets that earlier tests in this process left open.
  const others = sockets();
  const { near, far, up, proxy } = await openProxied();
  const open = up.apply({ passes: "hold" });
  near.socket.end();
  // Let the FIN reach the proxy, which must hold it back.
  await pause(50);

  open();
  proxy.reset();

  near.socket.destroy();
  far.socket.destroy();
  await until(() => sockets() <= others);
});
