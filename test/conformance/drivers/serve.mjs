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

// Replaced before a driver imports its client, which may capture the clock.
const { now } = Date;
let shiftMs = 0;
Date.now = () => now() + shiftMs;

/** Shifts the wall clock of this thread. */
export function setClock({ byMs }) {
  shiftMs += byMs;
}
