/** Runs the chart's preStop hook against a stub node on loopback. pods.full.test.ts covers its 20-second timeout. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { afterEach, describe, expect, it, onTestFinished } from "vitest";
import { endAll, startFile } from "../../cli/process.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/wait.ts";
import { chart } from "./control-plane.ts";

afterEach(() => endAll());

/** `statuses` maps the node's paths to their statuses. */
async function startHook(statuses: Readonly<Record<string, number>>) {
  const [port] = await freePorts(1);
  const requests: string[] = [];
  const server = createServer(({ url = "" }, response) => {
    requests.push(url);
    response.writeHead(statuses[url] ?? 404).end();
  }).listen(port, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const hook = startFile(process.execPath, [join(chart, "files/pre-stop.mjs"), "127.0.0.1", `${port}`]);
  return { ended: hook.ended, requests };
}

describe("the preStop hook", () => {
  it("exits at once if the node can stop", async () => {
    const { ended, requests } = await startHook({ "/readyz": 200, "/stopz": 200 });

    expect(await ended).toMatchObject({ code: 0 });
    expect(requests).toEqual(["/stopz"]);
  });

  it("waits until the node can stop", async () => {
    const statuses = { "/readyz": 200, "/stopz": 503 };
    const { ended, requests } = await startHook(statuses);
    await until(() => requests.filter((url) => url === "/stopz").length > 1);

    statuses["/stopz"] = 200;

    expect(await ended).toMatchObject({ code: 0 });
  });
});
