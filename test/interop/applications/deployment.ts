/** Runs instances of one example application, and sends them work. Everything stops with the test. */
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import type { Cluster } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { root } from "../../support/root.ts";
import { until } from "../../support/wait.ts";
import { type Application, type Command, copyExamples } from "./applications.ts";

export interface Instance extends RunningProcess {
  /** Submits tasks such as `orders/7` at once, and resolves with their failures. */
  submit(tasks: readonly string[]): Promise<readonly string[]>;
}

/** Returns a function that starts one more instance. */
export async function prepareDeployment(
  { build, ready, producer }: Application,
  cluster: Cluster,
  backendUrl: string,
): Promise<() => Promise<Instance>> {
  const cwd = join(cluster.directory, "app");
  copyExamples(cwd);
  const command = build(cwd);
  const [redisPort] = await freePorts(1);
  const common = {
    HOLDFAST_ENDPOINTS: cluster.urls.join(),
    BACKEND_URL: backendUrl,
    REDIS_URL: `redis://127.0.0.1:${redisPort}`,
    PYTHONPATH: join(root, "src/clients/python"),
    PYTHONDONTWRITEBYTECODE: "1",
    no_proxy: "127.0.0.1",
  };
  const run = ([file, ...args]: Command, more = {}): RunningProcess => {
    const running = startFile(file, args, { cwd, environment: { ...common, ...more } });
    onTestFinished(() => void running.child.kill("SIGKILL"));
    return running;
  };
  if (producer !== undefined)
    await run(["redis-server", "--bind", "127.0.0.1", "--port", `${redisPort}`]).waitForOutput(
      "stdout",
      /Ready to accept/,
    );

  return async () => {
    const port = String((await freePorts(1))[0]);
    const url = `http://127.0.0.1:${port}`;
    const running = run(command, { PORT: port, UVICORN_PORT: port });
    await (ready === undefined ? untilListening(url, running) : running.waitForOutput("stderr", ready));
    return {
      ...running,
      async submit(tasks) {
        if (producer === undefined)
          return (await Promise.all(tasks.map((task) => post(`${url}/${task}`)))).flat();
        const { code, stderr } = await run([...producer, ...tasks]).ended;
        return code === 0 ? [] : [stderr];
      },
    };
  };
}

function untilListening(url: string, { child, stderr }: RunningProcess): Promise<void> {
  return until(() => {
    if (child.exitCode !== null) throw new Error(stderr());
    return fetch(url, { method: "HEAD", headers }).then(
      () => true,
      () => false,
    );
  });
}

/** As a load balancer does for an instance that it drains. An open connection would only delay the exit. */
const headers = { connection: "close" };

/** Returns the failure, if any. */
async function post(url: string): Promise<readonly string[]> {
  try {
    const response = await fetch(url, { method: "POST", headers });
    const text = await response.text();
    return response.ok ? [] : [`${url}: ${response.status} ${text}`];
  } catch (error) {
    return [`${url}: ${(error as Error).cause}`];
  }
}
