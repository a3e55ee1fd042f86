/** The manual's nginx configuration, in front of mock nodes that can all fail at once. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { documentedConfig, nginxSkipReason, startNginx } from "../conformance/nginx.ts";
import { eventually } from "../support/cluster.ts";

it.skipIf(nginxSkipReason)("nginx serves the next request after every node has failed one", async () => {
  let isFailing = false;
  const nodeUrls = await Promise.all(
    [1, 2, 3].map(async () => {
      const node = createServer((_, response) =>
        isFailing ? response.destroy() : response.setHeader("connection", "close").end(),
      );
      await once(node.listen(0, "127.0.0.1"), "listening");
      onTestFinished(() => void node.close());
      return `http://127.0.0.1:${(node.address() as AddressInfo).port}`;
    }),
  );
  const url = await startNginx(
    {
      defer: (cleanup) => onTestFinished(async () => void (await cleanup())),
      async until(what, condition) {
        await eventually(
          async () => condition(),
          () => what,
        );
      },
    },
    documentedConfig(nodeUrls),
  );

  isFailing = true;
  expect((await fetch(url)).status).toBe(502);
  isFailing = false;
  expect((await fetch(url)).status).toBe(200);
});
