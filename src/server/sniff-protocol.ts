/** Detects the protocol of a connection from the first byte that the client sends. */
import type { Socket } from "node:net";

/** The content type of a TLS handshake record (RFC 8446 §5.1). */
export const tlsHandshake = 0x16;

/**
 * Calls `decide` once with the first bytes, which remain readable from the socket. Disconnects a client that
 * sends nothing within `timeoutMs`. Socket errors are ignored until `decide` is called, because they only
 * close the socket.
 */
export function peekFirstBytes(
  socket: Socket,
  timeoutMs: number,
  decide: (firstBytes: Buffer) => void,
): void {
  const ignore = (): void => undefined;
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  const readable = (): void => {
    const chunk = socket.read() as Buffer | null;
    // `readable` also fires at end of stream, without data.
    if (chunk === null) return;
    stop();
    socket.unshift(chunk);
    decide(chunk);
  };
  const stop = (): void => {
    clearTimeout(timer);
    socket.off("readable", readable);
    socket.off("close", stop);
    socket.off("error", ignore);
  };
  socket.on("error", ignore);
  socket.on("close", stop);
  socket.on("readable", readable);
}
