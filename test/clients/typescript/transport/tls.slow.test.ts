/** The HTTP connections to a TLS server whose certificate has an intermediate CA. */
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { exchange } from "../../../../src/clients/typescript/transport/http.ts";
import { OpensslCa } from "../../../support/openssl.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

const directory = temporaryDirectory();
const openssl = new OpensslCa(directory.path);
const root = openssl.authority("Root");
const issuing = openssl.authority("Issuing", { by: root });
const leaf = openssl.leaf("IP:127.0.0.1", { by: issuing });

afterAll(directory.remove);

async function listen() {
  const server = createServer(
    { key: leaf.key, cert: leaf.certificate + issuing.certificate },
    (_, response) => response.end("{}"),
  );
  let handshakes = 0;
  server.on("secureConnection", () => handshakes++);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    handshakes: () => handshakes,
  };
}

it("keepalives and other requests share one connection", async () => {
  const { url, handshakes } = await listen();

  // Only a keepalive has a lease.
  for (const leaseLeftMs of [undefined, 10_000, undefined, 10_000])
    await exchange(url, { ...(leaseLeftMs && { leaseLeftMs }), ca: root.certificate });

  expect(handshakes()).toBe(1);
});

it("an intermediate CA is trusted without its root, but its sibling is not", async () => {
  const { url } = await listen();
  const sibling = openssl.authority("Sibling", { by: root });

  expect(await exchange(url, { ca: issuing.certificate })).toMatchObject({ status: 200 });
  await expect(exchange(url, { ca: sibling.certificate })).rejects.toThrow(/certificate/);
});
