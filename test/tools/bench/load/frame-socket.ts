/**
 * A minimal WebSocket client for `GET /v1/connect`, built on `node:net`. The benchmark must measure the
 * server and not the client. A client built on `ws` would use as much CPU as the server.
 */
import { connect, type Socket } from "node:net";
import { connect as connectSecurely, type SecureContext } from "node:tls";

export interface FrameEvents {
  opened(): void;
  /**
   * The server responded with an HTTP status instead of upgrading. `location` is the redirect target, if any.
   */
  rejected(status: number, location: string | undefined): void;
  text(text: string): void;
  /** Called exactly once, even if the upgrade was rejected. `code` and `reason` come from the close frame. */
  closed(code: number | undefined, reason: string): void;
}

const textOpcode = 1;
const closeOpcode = 8;
const pingOpcode = 9;
const pongOpcode = 10;

export class FrameSocket {
  readonly #events: FrameEvents;
  readonly #socket: Socket;
  #unread: Buffer = Buffer.alloc(0);
  #isOpen = false;
  #closed: readonly [number | undefined, string] = [undefined, ""];

  /** `endpoint` is `host:port`. */
  constructor(
    endpoint: string,
    {
      localAddress,
      secureContext,
    }: { readonly localAddress: string; readonly secureContext?: SecureContext },
    events: FrameEvents,
  ) {
    this.#events = events;
    const colon = endpoint.lastIndexOf(":");
    const [host, port] = [endpoint.slice(0, colon), Number(endpoint.slice(colon + 1))];
    const address = { host, port, localAddress };
    this.#socket =
      secureContext === undefined ? connect(address) : connectSecurely({ ...address, secureContext });
    this.#socket.setNoDelay(true);
    this.#socket.on("data", (bytes) => this.#handleData(bytes));
    this.#socket.on("error", () => undefined);
    this.#socket.on("close", () => events.closed(...this.#closed));
    this.#socket.write(
      `GET /v1/connect HTTP/1.1\r\nHost: ${endpoint}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n` +
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n" +
        "Sec-WebSocket-Protocol: holdfast.1\r\n\r\n",
      "latin1",
    );
  }

  /** `text` must be ASCII. */
  send(text: string): void {
    this.#write(textOpcode, Buffer.from(text, "latin1"));
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** Client frames must be masked. An all-zero mask leaves the payload unchanged. */
  #write(opcode: number, payload: Buffer): void {
    const isShort = payload.length < 126;
    const head = Buffer.alloc(isShort ? 6 : 8);
    head[0] = 0x80 | opcode;
    head[1] = 0x80 | (isShort ? payload.length : 126);
    if (!isShort) head.writeUInt16BE(payload.length, 2);
    this.#socket.write(Buffer.concat([head, payload]));
  }

  #handleData(bytes: Buffer): void {
    this.#unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes]);
    if (!this.#isOpen && !this.#readHandshake()) return;
    while (this.#readFrame());
  }

  /** Returns true once the handshake has succeeded. */
  #readHandshake(): boolean {
    const end = this.#unread.indexOf("\r\n\r\n");
    if (end < 0) return false;
    const head = this.#unread.toString("latin1", 0, end);
    const status = Number(head.slice("HTTP/1.1 ".length, "HTTP/1.1 ".length + 3));
    if (status !== 101) {
      this.#socket.destroy();
      this.#events.rejected(status, /^location: (.*)$/im.exec(head)?.[1]?.trim());
      return false;
    }
    this.#unread = this.#unread.subarray(end + 4);
    this.#isOpen = true;
    this.#events.opened();
    return true;
  }

  /**
   * Returns true if a frame was consumed. The buffer may then contain another frame. A node's frames are
   * unmasked and unfragmented. In this workload, they are also shorter than 64 KiB.
   */
  #readFrame(): boolean {
    const [first = 0, short = 0] = this.#unread;
    const from = short === 126 ? 4 : 2;
    if (this.#unread.length < from) return false;
    const length = short === 126 ? this.#unread.readUInt16BE(2) : short;
    if (length > 126 && short !== 126) throw new Error("the frame is too long for this client");
    if (this.#unread.length < from + length) return false;
    const payload = this.#unread.subarray(from, from + length);
    this.#unread = this.#unread.subarray(from + length);
    const opcode = first & 0xf;
    if (opcode === textOpcode) this.#events.text(payload.toString("latin1"));
    else if (opcode === pingOpcode) this.#write(pongOpcode, payload);
    else if (opcode === closeOpcode) {
      this.#closed = [
        payload.length < 2 ? undefined : payload.readUInt16BE(0),
        payload.toString("latin1", 2),
      ];
      this.#socket.end();
    }
    return true;
  }
}
