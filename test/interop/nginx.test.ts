/** The manual's nginx configurations, in front of a secured cluster and of mock nodes. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer, get } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { createAuthority, issueMember } from "../../src/server/certs/issue.ts";
import { run } from "../cli/process.ts";
import {
  documentedConfig,
  documentedSecuredConfig,
  nginxSkipReason,
  startNginx,
} from "../conformance/nginx.ts";
import { authority, foreignCa, issued, tenDays } from "../support/certificates.ts";
import { eventually } from "../support/cluster.ts";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const scene: Parameters<typeof startNginx>[0] = {
  defer: (cleanup) => onTestFinished(async () => void (await cleanup())),
  async until(what, condition) {
    await eventually(
      async () => condition(),
      () => what,
    );
  },
};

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
  const url = await startNginx(scene, documentedConfig(nodeUrls));

  isFailing = true;
  expect((await fetch(url)).status).toBe(502);
  isFailing = false;
  expect((await fetch(url)).status).toBe(200);
});

describe.skipIf(nginxSkipReason)("nginx with the secured configuration", () => {
  const publicCa = createAuthority("public", tenDays);

  /** Starts nginx in front of one node, with `clusterCa` as its `ca.crt`. */
  function startSecured(nodeUrl: string, clusterCa: string): Promise<string> {
    const directory = temporaryDirectory();
    onTestFinished(() => directory.remove());
    const { certificate, key } = issued("nginx", publicCa);
    const files = { "ca.crt": clusterCa, "locks.example.crt": certificate, "locks.example.key": key };
    for (const [name, contents] of Object.entries(files)) writeFileSync(join(directory.path, name), contents);
    return startNginx(scene, documentedSecuredConfig([nodeUrl, nodeUrl, nodeUrl], directory.path));
  }

  it("serves a client over TLS", async () => {
    const secured = await SecuredCluster.create(1);
    onTestFinished(() => secured.cluster.destroy());
    secured.configure({ hosts: "locks.example" });
    await secured.admin("cert", "--config", secured.cluster.configPath);
    await secured.start();
    const url = await startSecured(secured.urls.join(), readFileSync(join(secured.tls, "ca.crt"), "utf8"));

    // Without the cluster's CA, the client cannot bypass nginx.
    const environment = {
      ...secured.environment(),
      HOLDFAST_ENDPOINTS: url,
      HOLDFAST_CA: publicCa.certificate,
    };

    expect(await run(["run", "a", "--", "true"], { environment })).toMatchObject({ code: 0 });
  });

  it.each([
    ["the cluster's CA", authority, "locks.example", 200],
    ["a foreign CA", foreignCa, "locks.example", 502],
    ["another name", authority, "other.example", 502],
  ])("forwards a request only to a verified node: %s", async (_, ca, host, status) => {
    const { certificate: cert, key } = issueMember(
      ca,
      { clusterName: "test", id: "n1", hosts: [host] },
      tenDays,
    );
    let requests = 0;
    const node = createTlsServer({ cert, key }, (_, response) => response.end(String(++requests)));
    await once(node.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => node.close().closeAllConnections());
    const url = await startSecured(
      `https://127.0.0.1:${(node.address() as AddressInfo).port}`,
      authority.certificate,
    );

    const [response] = await once(get(url, { ca: publicCa.certificate, agent: false }), "response");

    expect([response.resume().statusCode, requests]).toEqual([status, status === 200 ? 1 : 0]);
  });
});
