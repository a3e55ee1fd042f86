import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { createHoldfast } from "holdfast";
import { createFenceGuard, fenced } from "holdfast/fencing";

// The lock `ledger` protects this server: requests from a stale holder are rejected.
const protect = fenced(createFenceGuard(), "ledger");
const lines: string[] = [];
const server = createServer((request, response) =>
  protect(request, response, () => {
    lines.push(request.url ?? "");
    response.end("written");
  }),
);
await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

const write = (line: string, sequencer: string) =>
  fetch(`${url}/${line}`, { method: "POST", headers: { "holdfast-sequencer": sequencer } });

const holdfast = createHoldfast();
const late = await holdfast.withLock("ledger", (lock) => lock.sequencer);
const inTime = await holdfast.withLock("ledger", (lock) => write("in-time", lock.sequencer));
const tooLate = await write("too-late", late);
console.log(`${inTime.status} and ${tooLate.status}: ${lines.join()}`);

await holdfast.close();
server.close();
