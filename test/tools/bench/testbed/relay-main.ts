/** Forwards TCP connections with a delay in each direction, until its stdin closes. `tc netem` is often unavailable. */
import { connect, createServer, type Socket } from "node:net";

const [listenHost, listenPort, host, port, delayMs] = process.argv.slice(2);

function forward(from: Socket, to: Socket): void {
  // Timers of one duration fire in order.
  const later = (run: () => void): void => void setTimeout(run, Number(delayMs));
  from.on("data", (chunk) => later(() => to.write(chunk)));
  from.on("error", () => undefined).on("close", () => later(() => to.end()));
}

createServer({ noDelay: true }, (near) => {
  const far = connect({ host, port: Number(port), noDelay: true });
  forward(near, far);
  forward(far, near);
}).listen(Number(listenPort), listenHost);
process.stdin.resume().on("close", () => process.exit(0));
