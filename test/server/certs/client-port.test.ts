/** `e2e/redis-secure.test.ts` covers the default CAs, which Node.js reads only at startup. */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { connectToClientPort } from "../../../src/server/certs/client-port.ts";
import type { NodeCertificates } from "../../../src/server/certs/folder.ts";
import { type IssuedCertificate, issueMember } from "../../../src/server/certs/issue.ts";
import { authority, filesOf, foreignCa, issued, tenDays } from "../../support/certificates.ts";

const own = filesOf(issued("n1"));
const withOwnHttp = { ...own, http: filesOf(issued("n1", foreignCa)).http };

async function dial({ certificate, key }: IssuedCertificate, files: NodeCertificates, isReset = false) {
  let connections = 0;
  const server = createServer({ cert: certificate, key }, (socket) => socket.on("error", () => {}));
  server.on("connection", (socket) => {
    connections++;
    if (isReset) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const result = await new Promise((resolve) => {
    onTestFinished(connectToClientPort(address, files, { connected: () => resolve("ok"), failed: resolve }));
  });
  return { result, connections };
}

test("a certificate from the cluster's CA needs one handshake", async () => {
  expect(await dial(issued("n2"), own)).toEqual({ result: "ok", connections: 1 });
});

test("a member with an http.crt also trusts a member without one", async () => {
  expect(await dial(issued("n2"), withOwnHttp)).toEqual({ result: "ok", connections: 2 });
});

test.each([own, withOwnHttp])("an unknown CA and a wrong host are rejected (%#)", async (files) => {
  const elsewhere = issueMember(authority, { clusterName: "test", id: "n2", hosts: ["n2.test"] }, tenDays);

  expect((await dial(issued("n2", foreignCa), files)).result).toContain("unable to verify");
  expect((await dial(elsewhere, files)).result).toContain("does not match");
});

test("a network error is not retried", async () => {
  const { result, connections } = await dial(issued("n2"), own, true);

  expect(result).toMatch(/ECONNRESET|disconnected/);
  expect(connections).toBe(1);
});
