/** A mock OIDC issuer, which keeps a short-lived JWT in a file for each application. */
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { authority, issued } from "../../../support/certificates.ts";
import { Signer } from "../../../support/jwt.ts";
import { languages } from "./releases.ts";
import type { Workspace } from "./workspace.ts";

export const jwtLifetimeMs = 20_000;
const audience = "production";

export class Issuer {
  /** While true, the nodes cannot fetch keys. The applications still get JWTs. */
  isUnreachable = false;
  /** How often the keys have been served. */
  fetches = 0;
  readonly #workspace: Workspace;
  #url = "";
  #signer = new Signer("key-0");
  #published = [this.#signer];
  #rotations = 0;

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** Returns the entry for `security.issuers`. */
  async start(): Promise<object> {
    const { certificate: cert, key } = issued("issuer");
    const server = createServer({ cert, key }, (request, response) => {
      if (this.isUnreachable) return void response.destroy();
      if (request.url === "/keys") this.fetches++;
      const keys = this.#published.map(({ jwk }) => jwk);
      response.end(
        JSON.stringify(
          request.url === "/keys" ? { keys } : { issuer: this.#url, jwks_uri: `${this.#url}/keys` },
        ),
      );
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    this.#workspace.defer(() => server.close());
    this.#url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    this.#issue();
    this.#workspace.every(jwtLifetimeMs / 5, () => this.#issue());
    const ca = this.#workspace.write("public-ca.crt", authority.certificate);
    return { url: this.#url, audience, token: "app.{sub}", keys: { ca } };
  }

  /** Signs with a new key at once, as OIDC allows, and withdraws the key before the last. */
  rotate(): void {
    const next = new Signer(`key-${++this.#rotations}`);
    this.#published = [this.#signer, next];
    this.#signer = next;
    this.#issue();
  }

  #issue(): void {
    const iat = Math.floor(Date.now() / 1_000);
    const claims = { iss: this.#url, aud: audience, iat, exp: iat + jwtLifetimeMs / 1_000 };
    for (const sub of languages) this.#workspace.write(`${sub}.jwt`, this.#signer.sign({ ...claims, sub }));
  }
}
