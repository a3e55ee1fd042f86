/** A WebSocket test client for `GET /v1/connect`. Records every frame it receives, in order. */
import { WebSocket } from "ws";
import { until } from "../../support/wait.ts";

export interface ReceivedResponse {
  readonly n: number;
  readonly status: number;
  readonly location?: string;
  readonly body: Readonly<Record<string, unknown>>;
}

export interface FrameClient {
  readonly socket: WebSocket;
  /** Received frames, each a single response or a list of responses. */
  readonly frames: readonly (ReceivedResponse | readonly ReceivedResponse[])[];
  /** Returns the close code and reason, or undefined while the connection is open. */
  readonly closed: () => readonly [number, string] | undefined;
  send(frame: unknown): void;
  /** Waits for the final response to request `n`. */
  responseTo(n: number): Promise<ReceivedResponse>;
  request(method: string, path: string, body?: object, session?: string): Promise<ReceivedResponse>;
}

export async function openFrames(url: string, headers: Record<string, string> = {}): Promise<FrameClient> {
  const socket = new WebSocket(`${url.replace("http", "ws")}/v1/connect`, "holdfast.1", { headers });
  const frames: (ReceivedResponse | readonly ReceivedResponse[])[] = [];
  let closed: readonly [number, string] | undefined;
  socket.on("message", (bytes) => frames.push(JSON.parse(bytes.toString())));
  socket.on("close", (code, reason) => (closed = [code, reason.toString()]));
  await new Promise((resolve, reject) => socket.once("open", resolve).once("error", reject));
  socket.on("error", () => undefined);
  let count = 0;
  const send = (frame: unknown): void =>
    socket.send(typeof frame === "string" || Buffer.isBuffer(frame) ? frame : JSON.stringify(frame));
  const responseTo = async (n: number): Promise<ReceivedResponse> => {
    const find = (): ReceivedResponse | undefined =>
      frames.flat().find((each) => each.n === n && each.status !== 102);
    await until(() => find() !== undefined || closed !== undefined);
    const found = find();
    if (found === undefined)
      throw new Error(`connection closed without a response to request ${n}: ${closed}`);
    return found;
  };
  return {
    socket,
    frames,
    closed: () => closed,
    send,
    responseTo,
    request(method, path, body, session) {
      const n = --count;
      send({ n, method, path, body, session });
      return responseTo(n);
    },
  };
}
