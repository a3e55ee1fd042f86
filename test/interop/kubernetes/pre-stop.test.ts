/** Runs the chart's preStop hook against stub nodes on loopback. pods.full.test.ts covers its 20-second timeout. */
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, it, onTestFinished } from "vitest";
import { endAll, startFile } from "../../cli/process.ts";
import { freePorts } from "../../support/ports.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { chart } from "./control-plane.ts";

const temporary = temporaryDirectory();
afterEach(() => endAll());
afterAll(() => temporary.remove());

/** Each node maps paths to statuses. The first is the hook's own. The ConfigMap lists five members. */
async function startHook(nodes: readonly Readonly<Record<string, number>>[]) {
  const hosts = [1, 2, 3, 4, 5].map((number) => `127.0.0.${number}`);
  const [port] = await freePorts(1);
  const requests: string[] = [];
  for (const [index, statuses] of nodes.entries()) {
    const server = createServer(({ url = "" }, response) => {
      requests.push(url);
      response.writeHead(statuses[url] ?? 404).end();
    }).listen(port, hosts[index]);
    onTestFinished(() => void server.close());
    await once(server, "listening");
  }
  copyFileSync(join(chart, "files/pre-stop.mjs"), join(temporary.path, "hook.mjs"));
  writeFileSync(join(temporary.path, "members"), hosts.join("\n"));
  const hook = startFile(process.execPath, ["hook.mjs", "127.0.0.1", `${port}`], { cwd: temporary.path });
  const secondCheck = () => until(() => requests.filter((url) => url === "/stopz").length > 1);
  return { ended: hook.ended, requests, secondCheck };
}

describe("the preStop hook", () => {
  const ready = { "/readyz": 200 };

  it("exits if the node can stop, although the ConfigMap lists removed members", async () => {
    const { ended, requests } = await startHook([{ ...ready, "/stopz": 200 }, ready, ready]);

    expect(await ended).toMatchObject({ code: 0 });
    expect(requests).toEqual(["/stopz"]);
  });

  it("waits until the node can stop, although all listed members are ready", async () => {
    const own = { ...ready, "/stopz": 503 };
    const { ended, secondCheck } = await startHook([own, ready, ready, ready, ready]);
    await secondCheck();

    own["/stopz"] = 200;

    expect(await ended).toMatchObject({ code: 0 });
  });

  it.each([401, 404])(
    "waits for a quorum of the listed members if an older node responds with %d",
    async (status) => {
      const late = { "/readyz": 503 };
      const { ended, secondCheck } = await startHook([{ ...ready, "/stopz": status }, ready, ready, late]);
      await secondCheck();

      late["/readyz"] = 200;

      expect(await ended).toMatchObject({ code: 0 });
    },
  );
});
