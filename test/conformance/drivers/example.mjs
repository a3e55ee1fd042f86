// The driver for docs/examples/client.mjs, which users copy.
import { openSession } from "../../../docs/examples/client.mjs";
import { emit, serve, setClock } from "./serve.mjs";

const [url] = process.env.HOLDFAST_ENDPOINTS.split(",");
const holds = new Map();
let options;
let session;

const operations = {
  open({ ttlMs }) {
    options = { ttlMs };
    return { features: ["position", "clock"] };
  },
  async acquire({ id, resources: [{ lock }], waitMs = 600_000 }) {
    if (session === undefined || session.signal.aborted) session = await openSession(url, options);
    const hold = await session.acquire(lock, { waitMs });
    holds.set(id, hold);
    hold.signal.addEventListener("abort", () => emit({ event: "lost", id }));
    return { fence: hold.fence };
  },
  check: ({ hold }) => ({ held: !holds.get(hold).signal.aborted }),
  release: async ({ hold }) => void (await holds.get(hold).release()),
  "set-clock": setClock,
};

serve(operations, ({ code }) => (["locked", "wait-timeout"].includes(code) ? "not-acquired" : "other"));
