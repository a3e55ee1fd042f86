/** A client of a `ProxyCluster`. It replaces only the socket, and checks each response to a keepalive. */
import { EventEmitter } from "node:events";
import type { WebSocket } from "ws";
import { passOnHeader } from "../../../src/api/frames.ts";
import { Frames } from "../../../src/server/frontend/handlers/frames.ts";
import { frameCaller } from "../../../src/server/frontend/handlers/parse-frame.ts";
import type { Pings } from "../../../src/server/frontend/http/pings.ts";
import { WebSocketConnection } from "../../../src/server/frontend/http/websocket-connection.ts";
import { VouchedFor } from "../../../src/server/frontend/listener/authenticate.ts";
import { LeaderProxy } from "../../../src/server/frontend/proxy/leader-proxy.ts";
import type { ProxyCluster, ProxyNode } from "./proxy-cluster.ts";
import { Violation } from "./recorder.ts";

/**
 * - `websocket`: may be redirected.
 * - `pass-on`: a WebSocket with `Holdfast-Pass-On`.
 * - `keepalives`: the same, used only for keepalives.
 * - `http`: each request is proxied by itself, as over HTTP.
 */
export const clientKinds = ["websocket", "pass-on", "keepalives", "http"] as const;
type ClientKind = (typeof clientKinds)[number];

const requests = {
  keepalive: { method: "POST", path: "/v1/sessions/simulated-session:keepalive" },
  write: { method: "DELETE", path: "/v1/sessions/simulated-session" },
};
type RequestKind = keyof typeof requests;

interface ResponseFrame {
  readonly n: number;
  readonly body: { readonly code: string };
}

const holdMs = 1_500;
const address = "127.0.0.1";

export class ProxyClient extends EventEmitter {
  readonly kind: ClientKind;
  readonly pending = new Map<number, { readonly kind: RequestKind; readonly sentMs: number }>();
  /** The error code of each response. */
  readonly codes: string[] = [];
  isOpen = true;
  readonly #cluster: ProxyCluster;
  #lastN = 0;

  constructor(cluster: ProxyCluster, { context, outbound: forwarding }: ProxyNode, kind: ClientKind) {
    super();
    this.kind = kind;
    this.#cluster = cluster;
    const headers = kind === "websocket" ? {} : { [passOnHeader]: "yes" };
    const from = frameCaller(context.options, { headers, socket: new VouchedFor(address) });
    const send = (text: string): void => {
      for (const response of [JSON.parse(text)].flat()) this.#handleResponse(response);
    };
    const close = (): void => this.#handleClose();
    if (kind === "http") {
      const frames = new Frames(
        context,
        { ...cluster.clock, send, close, unread: () => 0 },
        kind,
        from,
        (incoming, reject) => new LeaderProxy(forwarding).attach(context, incoming, { address, reject }),
      );
      this.on("message", (text) => frames.handleFrame(text));
      return;
    }
    const socket = {
      on: this.on.bind(this),
      send,
      close,
      terminate: close,
      bufferedAmount: 0,
      pause() {},
      resume() {},
    };
    const pings = { recordMessage() {} } as unknown as Pings;
    new WebSocketConnection(context, socket as unknown as WebSocket, {
      from,
      headers,
      id: kind,
      pings,
      forwarding,
    }).start();
  }

  request(kind: RequestKind): void {
    const n = ++this.#lastN;
    this.pending.set(n, { kind, sentMs: this.#cluster.scheduler.now });
    this.emit("message", JSON.stringify({ n, ...requests[kind], body: {} }));
  }

  #handleResponse({ n, body: { code } }: ResponseFrame): void {
    const request = this.pending.get(n);
    this.pending.delete(n);
    this.codes.push(code);
    if (request?.kind !== "keepalive" || this.kind === "websocket" || code === "not-found") return;
    const waitedMs = this.#cluster.scheduler.now - request.sentMs;
    if (code !== "no-leader" || waitedMs < holdMs)
      throw new Violation("proxy-keepalive", `a keepalive (${this.kind}) got ${code} after ${waitedMs} ms`);
  }

  #handleClose(): void {
    if (this.kind === "keepalives")
      throw new Violation("proxy-keepalive", "a connection that carries only keepalives was closed");
    this.isOpen = false;
    this.#cluster.clock.afterTurn(() => this.emit("close"));
  }
}
