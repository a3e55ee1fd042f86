/**
 * Chooses among the IP addresses of a host name, which may belong to different nodes. An address that has failed goes
 * last. All clients of a thread share this order, as they share its HTTP connections.
 */
import type { LookupFunction, Socket } from "node:net";
import { renewalProtocol } from "../../../api/frames.ts";
import { slowMs } from "./http-types.ts";
import { lookup } from "./lookup.ts";

/**
 * Node.js does not race the addresses, but aborts each except the last after `autoSelectFamilyAttemptTimeout`. A short
 * limit passes a dead address quickly, and a distant one needs this long one.
 */
const distantMs = 2_000;

interface HostName {
  /** The latest failure last. */
  demoted: readonly string[];
  attemptMs: number;
}

const hostNames = new Map<string, HostName>();

export interface Dial {
  /** For the request that may open a connection. */
  readonly options: {
    readonly lookup: LookupFunction;
    readonly autoSelectFamilyAttemptTimeout: number;
    readonly ALPNProtocols?: string[];
  };
  /** Call this with the request's socket, whether it is new or reused. */
  watch(socket: Socket): void;
  /** Makes new connections prefer another address than that socket's. */
  demote(): void;
}

export function createDial(url: string, isKeepAlive: boolean): Dial {
  const { hostname } = new URL(url);
  const name = hostNames.get(hostname) ?? { demoted: [], attemptMs: slowMs };
  hostNames.set(hostname, name);
  let peer: string | undefined;
  const demote = (address: string | undefined): void => {
    if (address !== undefined) name.demoted = [...name.demoted.filter((each) => each !== address), address];
  };
  return {
    options: {
      lookup: lookupInOrder,
      autoSelectFamilyAttemptTimeout: name.attemptMs,
      ...(isKeepAlive && { ALPNProtocols: ["http/1.1", renewalProtocol] }),
    },
    demote: () => demote(peer),
    watch(socket) {
      if (!socket.connecting) return void (peer = socket.remoteAddress);
      // Each is `address:port`. The list is undefined unless the name has several addresses.
      const attempted = (): readonly string[] => socket.autoSelectFamilyAttemptedAddresses ?? [];
      socket.once("connect", () => {
        peer = socket.remoteAddress;
        for (const each of attempted().slice(0, -1)) demote(each.replace(/:\d+$/, ""));
      });
      socket.once("close", () => {
        if (peer === undefined && attempted().length > 1) name.attemptMs = distantMs;
      });
    },
  };
}

const lookupInOrder: LookupFunction = (host, options, done) => {
  lookup(host, { ...options, all: true }, (error, found, family) => {
    const name = hostNames.get(host);
    if (error !== null || typeof found === "string" || name === undefined) return done(error, found, family);
    name.demoted = name.demoted.filter((each) => found.some(({ address }) => address === each));
    const ordered = found.toSorted(
      (a, b) => name.demoted.indexOf(a.address) - name.demoted.indexOf(b.address),
    );
    const [first] = ordered;
    if (options.all === true || first === undefined) done(null, ordered);
    else done(null, first.address, first.family);
  });
};
