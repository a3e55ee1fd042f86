// The protocol loop that the Node.js drivers share (../README.md).
import { createInterface } from "node:readline";

export const emit = (message) => void process.stdout.write(`${JSON.stringify(message)}\n`);

/** Runs `operations[op](request)` for each request. `errorOf` maps an exception to the protocol's code. */
export function serve(operations, errorOf) {
  createInterface({ input: process.stdin })
    .on("line", async (line) => {
      const request = JSON.parse(line);
      try {
        emit({ id: request.id, ...(await operations[request.op](request)) });
      } catch (error) {
        emit({ id: request.id, error: errorOf(error), message: String(error) });
      }
    })
    .on("close", () => process.exit());
}

/** Shifts the wall clock of this thread. */
export function setClock({ byMs }) {
  const now = Date.now;
  Date.now = () => now() + byMs;
}
