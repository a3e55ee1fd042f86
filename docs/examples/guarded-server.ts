import { appendFile, mkdir, open, readFile, rename, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createHoldfast } from "holdfast";
import { createFenceGuard, type FenceMarks, type FenceStore, fenced } from "holdfast/fencing";

const directory = process.env["LEDGER_DIR"] ?? "ledger-data";
await mkdir(directory, { recursive: true });

// The highest fencing tokens are stored beside the ledger, so that both survive a restart.
const pathOf = (name: string) => join(directory, `${encodeURIComponent(name)}.fence`);
const store: FenceStore = {
  async read(name) {
    try {
      return JSON.parse(await readFile(pathOf(name), "utf8")) as FenceMarks;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  },
  async write(name, marks) {
    await writeFile(`${pathOf(name)}.new`, JSON.stringify(marks), { flush: true });
    await rename(`${pathOf(name)}.new`, pathOf(name));
    const handle = await open(directory);
    await handle.sync().finally(() => handle.close());
  },
};

// The lock `ledger` protects this server: requests from a stale holder are rejected.
const protect = fenced(createFenceGuard({ store }), "ledger");
const ledger = join(directory, "ledger.txt");
const server = createServer((request, response) =>
  protect(request, response, async () => {
    await appendFile(ledger, `${request.url}\n`, { flush: true });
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
console.log(`${inTime.status} and ${tooLate.status}: ${(await readFile(ledger, "utf8")).trim()}`);

await holdfast.close();
server.close();
