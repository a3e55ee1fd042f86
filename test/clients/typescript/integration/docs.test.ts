/**
 * Checks that the code samples in docs/reference/typescript.md and the README match the files in
 * docs/examples. Also checks that each example runs.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import { transformSync } from "rolldown/experimental";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { createHoldfast } from "../../../../src/index.ts";
import { type ServerFixture, startServer } from "../../../server/frontend/harness.ts";
import { readManual } from "../../../support/manual.ts";
import { freePorts } from "../../../support/ports.ts";
import { root } from "../../../support/root.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";
import { until } from "../../../support/wait.ts";

const docs = new URL("../../../../docs/", import.meta.url);
const examples = readdirSync(new URL("examples/", docs))
  .filter((name) => name.endsWith(".ts"))
  .sort();
const page = readManual("reference/typescript.md", "guides/fencing.md", "guides/leader-election.md");

/** Expected output of each example. Fencing tokens vary, so they are replaced by N. */
const printed: Readonly<Record<string, readonly string[]>> = {
  "api.ts": ["serves"],
  "changes.ts": ["ann: held", "ann: released"],
  "connections.ts": ["two rows"],
  "errors.ts": ["held by another client"],
  "first-lock.ts": ["closing the month, fence N", "closed: 42"],
  "guarded-server.ts": ["200 and 409: /in-time"],
  "import.ts": ["imports ann", "imports bob", "imports cem"],
  "long-job.ts": ["moved orders", "moved invoices", "moved mails"],
  "lost-lock.ts": ["begun, put back"],
  "only-once.ts": ["writing the report"],
  "pool.ts": ["rendered 1", "rendered 2", "rendered 3", "rendered 4", "rendered 5"],
  "service.ts": ["elected", "stepped down"],
  "pipeline.ts": ["migrates under the same hold: true"],
  "tracing.ts": ["charged ann", "charged bob"],
  "transfer.ts": ["80 and 120"],
};

/**
 * One function for each example that runs as a server. The function exercises the server and then stops it.
 */
const drivers: Readonly<Record<string, () => Promise<void>>> = {
  async "api.ts"() {
    const post = (path: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${port}${path}`, { method: "POST" });
    const another = createHoldfast({ label: "another" });
    const lock = await another.lock("customer/a~2Fb");
    const rejected = await post("/charge/a%2Fb");
    const waited = post("/charge/a%2Fb?wait=1");
    await lock.release();
    const health = await fetch(`http://127.0.0.1:${port}/health`);

    expect([rejected.status, (await waited).status]).toEqual([409, 200]);
    expect(await health.json()).toEqual({ ok: true, session: "healthy" });
    await another.close();
    process.emit("SIGTERM", "SIGTERM");
  },
};

const ledger = temporaryDirectory();
let port = 0;
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({ http: { urlOf: () => undefined } });
  vi.stubEnv("HOLDFAST_ENDPOINTS", server.url);
  [port = 0] = await freePorts(1);
  vi.stubEnv("LEDGER_DIR", ledger.path);
  vi.stubEnv("PORT", String(port));
});

afterAll(async () => {
  vi.unstubAllEnvs();
  ledger.remove();
  await server.close();
});

it("every snippet in the client docs matches its example file, and all other examples are linked", () => {
  const shown = [...page.matchAll(/<!-- examples\/(\S+) -->\n```ts\n([\s\S]*?)```/g)];
  const linked = [...page.matchAll(/\]\(\.\.\/examples\/([\w-]+\.ts)\)/g)];

  expect([...shown, ...linked].map(([, name]) => name).sort()).toEqual(examples);
  for (const [, name, text] of shown)
    expect(text).toBe(readFileSync(new URL(`examples/${name}`, docs), "utf8"));
  expect(page.match(/```ts/g)).toHaveLength(shown.length);
});

it("the README snippet matches examples/first-lock.ts", () => {
  const readme = readFileSync(new URL("../README.md", docs), "utf8");

  expect(readme).toContain(
    `\`\`\`ts\n${readFileSync(new URL("examples/first-lock.ts", docs), "utf8")}\`\`\``,
  );
});

it.each(examples)("the example %s runs and leaves no locks held", async (name) => {
  const log = vi.spyOn(console, "log").mockImplementation((text) => {
    if (text === "elected") process.emit("SIGTERM", "SIGTERM");
  });

  await import(new URL(`examples/${name}`, docs).href);
  await drivers[name]?.();

  const lines = log.mock.calls.map(([text]) => String(text).replace(/\d{6,}/, "N"));
  log.mockRestore();
  // The jobs in pool.ts finish in any order.
  expect(name === "pool.ts" ? lines.sort() : lines).toEqual(printed[name]);
  await until(() => server.node.staleView().state.sessions.size === 0);
});

it("the Fastify example withdraws its waits, closes its session and exits on a real SIGTERM", async () => {
  const { code } = transformSync("api.ts", readFileSync(new URL("examples/api.ts", docs), "utf8"));
  const child = spawn(process.execPath, ["--input-type=module", "-e", code], { cwd: root });
  onTestFinished(() => void child.kill("SIGKILL"));
  const another = createHoldfast();
  await Promise.all([once(child.stdout, "data"), another.lock("customer/ann")]);
  const state = () => server.node.staleView().state;
  void fetch(`http://127.0.0.1:${port}/charge/ann?wait=1`, { method: "POST" }).catch(() => undefined);
  await until(() => state().sessions.size === 2);

  child.kill("SIGTERM");

  expect(await once(child, "exit")).toEqual([0, null]);
  expect([state().sessions.size, state().waitingCount]).toEqual([1, 0]);
  await another.close();
});

it("the tracing example records each wait and hold under the span of its own caller", async () => {
  const exporter = new InMemorySpanExporter();
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  provider.register();
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);

  await import(new URL("examples/tracing.ts?traced", docs).href);

  log.mockRestore();
  const spans = exporter.getFinishedSpans();
  const nameOf = (id?: string) => spans.find((span) => span.spanContext().spanId === id)?.name;
  const children = spans.filter(({ name }) => name.startsWith("lock"));
  expect(children.map((span) => `${nameOf(span.parentSpanContext?.spanId)}: ${span.name}`).sort()).toEqual([
    "charge ann: lock hold",
    "charge ann: lock wait",
    "charge bob: lock hold",
    "charge bob: lock wait",
  ]);
});
