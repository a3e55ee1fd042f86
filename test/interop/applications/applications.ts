/** How to build, start and feed each application in docs/examples/apps. `.ci/install --full` provides the frameworks. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { root } from "../../support/root.ts";
import { createGoProject, goEnvironment } from "../go/go.ts";
import { compileJava, debianSpring, quickStart } from "../java/java.ts";

export type Command = readonly [file: string, ...args: string[]];

export interface Application {
  readonly name: string;
  /** Builds the application in a copy of the examples, and returns the command that starts it. */
  readonly build: (folder: string) => Command;
  /** Matches its stderr once it has started. Undefined for an HTTP server. */
  readonly ready?: RegExp;
  /** Queues the tasks in its further arguments, such as `orders/7`, and exits with 0 once all have succeeded. */
  readonly producer?: Command;
  /** The number of orders that an instance accepts at once, beside the invoice job. */
  readonly concurrency: number;
  /** True if it starts the invoice job by itself. */
  readonly isScheduled?: boolean;
  /** The invoices that it sends before its framework interrupts the job, which the successor then runs again. */
  readonly interruptedAfter?: number;
}

export const frameworks = process.env["FRAMEWORKS"] ?? join(homedir(), ".cache/holdfast-ci/frameworks");
const python = join(frameworks, "python/bin/python");

export function copyExamples(folder: string): void {
  cpSync(join(root, "docs/examples/apps"), folder, { recursive: true });
  const [installed, modules] = [join(frameworks, "node_modules"), join(folder, "node_modules")];
  mkdirSync(modules);
  for (const name of readdirSync(installed)) symlinkSync(join(installed, name), join(modules, name));
  symlinkSync(root, join(modules, "holdfast"));
}

const bullProducer = `
import { setTimeout as sleep } from "node:timers/promises";
import { Queue } from "bullmq";
const queue = new Queue("shop", { connection: { url: process.env.REDIS_URL } });
const tasks = process.argv.slice(1).map((task) => task.split("/"));
for (const job of await queue.addBulk(tasks.map(([name, id]) => ({ name, data: { id } }))))
  while (!(await job.isCompleted())) {
    if (await job.isFailed()) throw new Error((await queue.getJob(job.id)).failedReason);
    await sleep(50);
  }
await queue.close();`;

/** It polls and skips its cleanup, because Celery's subscriptions to results can take a minute to end. */
const celeryProducer = `
import os, sys, tasks, time
results = [getattr(tasks, name).delay(id) for name, id in (task.split("/") for task in sys.argv[1:])]
for result in results:
    while (state := tasks.app.backend.get_state(result.id)) != "SUCCESS":
        assert state == "PENDING", state
        time.sleep(0.05)
os._exit(0)`;

function buildNest(cwd: string): Command {
  const options =
    "--experimentalDecorators --emitDecoratorMetadata --module nodenext --skipLibCheck --types node";
  const compiler = [
    join(root, "node_modules/typescript/bin/tsc"),
    "--ignoreConfig",
    "--typeRoots",
    join(root, "node_modules/@types"),
  ];
  execFileSync(process.execPath, [...compiler, ...options.split(" "), "nest.ts"], { cwd, stdio: "inherit" });
  return [process.execPath, "nest.js"];
}

function buildGo(cwd: string): Command {
  createGoProject(cwd);
  execFileSync("go", ["build", "-buildvcs=false", "server.go"], {
    cwd,
    env: { ...process.env, ...goEnvironment },
  });
  return [join(cwd, "server")];
}

function buildSpring(folder: string): Command {
  const classPath = compileJava([join(folder, "Billing.java")], debianSpring);
  return ["java", ...quickStart, "-cp", classPath, "Billing"];
}

export const applications: readonly Application[] = [
  {
    name: "BullMQ",
    build: () => [process.execPath, "worker.mjs"],
    ready: /^ready$/m,
    producer: [process.execPath, "--input-type=module", "-e", bullProducer],
    concurrency: 7,
  },
  { name: "NestJS", build: buildNest, concurrency: Infinity },
  { name: "FastAPI", build: () => [python, "-m", "uvicorn", "api:app"], concurrency: Infinity },
  {
    name: "Celery",
    build: () => [
      python,
      ..."-m celery -A tasks worker -c 4 -l info --without-mingle --without-gossip".split(" "),
    ],
    ready: / ready\./,
    producer: [python, "-c", celeryProducer],
    concurrency: 3,
  },
  { name: "net/http", build: buildGo, concurrency: Infinity, isScheduled: true },
  {
    name: "Spring",
    build: buildSpring,
    ready: /^ready$/m,
    concurrency: 0,
    isScheduled: true,
    interruptedAfter: 5,
  },
];
