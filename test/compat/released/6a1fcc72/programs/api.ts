import { fastify } from "fastify";
import { createHoldfast, nameOf } from "holdfast";

const holdfast = createHoldfast({ label: "billing-api", timeoutMs: 2_000 });
const app = fastify({ forceCloseConnections: true });
// One charge at a time per customer. Errors carry a status: 409 if the lock is held, 503 if the cluster is unavailable.
app.post<{ Params: { id: string }; Querystring: { wait?: string } }>("/charge/:id", (request, reply) => {
  const gone = new AbortController();
  reply.raw.once("close", () => gone.abort());
  const options = { waitMs: request.query.wait === undefined ? 0 : 2_000, signal: gone.signal };
  return holdfast.withLock(`customer/${nameOf(request.params.id)}`, options, ({ fence }) => ({ fence }));
});
app.get("/health", async (_, reply) => {
  const health = await holdfast.health();
  return reply.code(health.ok ? 200 : 503).send(health);
});
await app.listen({ port: Number(process.env["PORT"] ?? 7790) });
process.once("SIGTERM", () => void app.close().then(() => holdfast.shutdown()));
console.log("serves");
