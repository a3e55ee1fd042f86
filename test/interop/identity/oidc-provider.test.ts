/** Runs the clients on access tokens from `oidc-provider`, whose keys the nodes find by discovery. */
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingMessage, RequestListener } from "node:http";
import { createServer, request } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { Provider } from "oidc-provider";
import { it, onTestFinished } from "vitest";
import { endAll } from "../../cli/process.ts";
import { authority, issued } from "../../support/certificates.ts";
import { SecuredCluster } from "../../support/secured-cluster.ts";
import { hasClients, rotateAndFailOver } from "./scenario.ts";

/** Returns a provider with a new signing key. */
function createProvider(url: string): RequestListener {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  const client = { client_id: "billing", client_secret: "secret", grant_types: ["client_credentials"] };
  return new Provider(url, {
    clients: [{ ...client, redirect_uris: [], response_types: [] }],
    jwks: { keys: [{ ...privateKey.export({ format: "jwk" }), kid: randomUUID() }] },
    ttl: { ClientCredentials: 3_600 },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        defaultResource: () => "urn:locks",
        getResourceServerInfo: () => ({ scope: "", audience: "locks", accessTokenFormat: "jwt" }),
      },
    },
  }).callback();
}

async function requestToken(url: string): Promise<string> {
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const options = {
    method: "POST",
    auth: "billing:secret",
    headers,
    ca: authority.certificate,
    agent: false,
  };
  const [response] = await once(
    request(`${url}/token`, options).end("grant_type=client_credentials"),
    "response",
  );
  return ((await json(response as IncomingMessage)) as { access_token: string }).access_token;
}

it.skipIf(!hasClients)(
  "JWTs from oidc-provider work in every client, through a key rotation and a failover",
  async () => {
    const secured = await SecuredCluster.create();
    const { certificate: cert, key } = issued("issuer");
    const server = createServer({ cert, key }, (incoming, response) => provider(incoming, response));
    const stop = async (): Promise<void> => server.close().closeAllConnections();
    onTestFinished(async () => {
      await Promise.all([stop(), endAll()]);
      await secured.cluster.destroy();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    let provider = createProvider(url);
    writeFileSync(join(secured.cluster.directory, "issuer.crt"), authority.certificate);

    await rotateAndFailOver(secured, {
      config: { url, audience: "locks", token: "oidc.{client_id}", keys: { ca: "issuer.crt" } },
      tokenName: "oidc.billing",
      issue: () => requestToken(url),
      rotateKey: async () => {
        provider = createProvider(url);
      },
      stop,
    });
  },
);
