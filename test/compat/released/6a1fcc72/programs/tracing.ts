import { trace } from "@opentelemetry/api";
import { createHoldfast } from "holdfast";

const tracer = trace.getTracer("billing");

/** Records a span that ends now. Hooks run in the caller's context, so it becomes a child of the caller's span. */
function record(spanName: string, lock: string, durationMs: number): void {
  tracer.startSpan(spanName, { startTime: Date.now() - durationMs, attributes: { lock } }).end();
}

const holdfast = createHoldfast({
  onLock(event) {
    if (event.kind === "granted") record("lock wait", event.name, event.waitedMs);
    if (event.kind === "lost") trace.getActiveSpan()?.recordException(event.error);
  },
  onRelease: ({ name, heldMs }) => record("lock hold", name, heldMs),
});

const charge = (customer: string): Promise<void> =>
  tracer.startActiveSpan(`charge ${customer}`, async (span) => {
    await holdfast.withLock("ledger", () => console.log(`charged ${customer}`)).finally(() => span.end());
  });

await Promise.all([charge("ann"), charge("bob")]);
await holdfast.close();
