/** Tokens and CAs: every client reads them alike, and sends a token in plaintext only when told to. */
import { once } from "node:events";
import { appendFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { createServer, rootCertificates } from "node:tls";
import { expect } from "vitest";
import { Cluster, holdfast } from "../../support/cluster.ts";
import { claimsAt, issuerConfig, Signer } from "../../support/jwt.ts";
import { type Issued, OpensslCa } from "../../support/openssl.ts";
import { pause } from "../../support/wait.ts";
import { type Driver, succeeded } from "../driver.ts";
import { type Scenario, type Scene, startCluster } from "../scene.ts";

const signer = new Signer("conformance");

/** Starts a node that also serves plain HTTP without a token, for the operator. */
async function startSecuredCluster(): Promise<Cluster> {
  const cluster = await Cluster.create({ size: 1 });
  await holdfast(["cert", "--config", cluster.configPath], []);
  writeFileSync(join(cluster.directory, "jwks.json"), JSON.stringify({ keys: [signer.jwk] }));
  const issuers = [{ ...issuerConfig, keys: { file: "jwks.json" } }];
  const security = { tls: "tls", plain: true, anonymous: "admin", issuers };
  appendFileSync(cluster.configPath, `security: ${JSON.stringify(security)}\n`);
  for (const node of cluster.nodes) node.start();
  await cluster.leader();
  return cluster;
}

/** Gives the token `worker` a new secret, and returns the file that has it. */
async function issueToken(scene: Scene, fields: object = {}): Promise<string> {
  const file = join(scene.cluster.directory, "worker.token");
  const body = { grants: [{ role: "acquire", names: scene.prefix }], newSecret: true, ...fields };
  const { token } = await scene.operator.request("PUT", "tokens/worker", body);
  writeFileSync(file, `${token}\n`);
  return file;
}

const jwtLifeMs = 3_000;

/** Lets the issuer's JWTs acquire the scenario's locks. Returns a token file, and a function that replaces it. */
async function admitJwts(scene: Scene) {
  const grants = [{ role: "acquire", names: scene.prefix }];
  await scene.operator.request("PUT", "tokens/ci.12.deploy", { grants });
  const tokenFile = join(scene.cluster.directory, "jwt");
  const supply = (text: string): string => {
    writeFileSync(`${tokenFile}.new`, text);
    renameSync(`${tokenFile}.new`, tokenFile);
    return text;
  };
  return { tokenFile, supply };
}

function jwtFor(lifeMs: number, by = signer): string {
  return by.sign({ ...claimsAt(Date.now()), exp: Math.ceil((Date.now() + lifeMs) / 1_000) });
}

async function untilExpired(scene: Scene, jwt: string): Promise<void> {
  const init = {
    method: "POST",
    headers: { "holdfast-token": jwt, "content-type": "application/json" },
    body: "{}",
  };
  await scene.until("a JWT's expiry", async () => {
    await pause(200);
    const response = await fetch(`${scene.cluster.urls[0]}/v1/sessions`, init);
    return /"reason":"(jwt-)?expired"/.test(await response.text());
  });
}

const supplierCalls = ({ events }: Driver): number => events.filter(({ event }) => event === "token").length;

const caOf = ({ cluster }: Scene): string => join(cluster.directory, "tls/ca.crt");
const overTls = (url: string): string => url.replace("http:", "https:");
const withoutScheme = (url: string): string => url.replace("http://", "");

interface Inputs {
  readonly endpoints: (url: string) => string;
  /** How the CA and the token were saved. Without it, `HOLDFAST_CA` has the PEM text itself. */
  readonly save?: (text: string) => string | Buffer;
  readonly caComment?: string;
}

const inputs: Readonly<Record<string, Inputs>> = {
  Notepad: {
    endpoints: (url) => ` ${url.replace("http:", "HTTPS:")}/ , `,
    save: (text) => `\ufeff${text.replaceAll("\n", "\r\n")}`,
  },
  "CR, no final newline": {
    endpoints: (url) => `${withoutScheme(url)}/v1`,
    save: (text) => text.trim().replaceAll("\n", "\r"),
    caComment: "# Zürich\n",
  },
  "pasted from a web page": { endpoints: overTls, save: (text) => `${text.trim()}\u00a0\n` },
  "PEM text": { endpoints: (url) => `${overTls(url)}/v1/` },
};

/** What environment files, shells and templates do to PEM text. */
const caForms: Readonly<Record<string, (pem: string) => string>> = {
  escaped: (pem) => pem.replaceAll("\n", "\\n"),
  "escaped-crlf": (pem) => pem.replaceAll("\n", "\\r\\n"),
  spaces: (pem) => pem.replaceAll("\n", " "),
  indented: (pem) => pem.replace(/^/gm, "    "),
  joined: (pem) => `${rootCertificates[0]?.trim()}${pem}`,
};

export const credentials: readonly Scenario[] = [
  {
    title: "connects over TLS with its token's permissions, and picks up a rotated token",
    needs: ["tls"],
    cluster: startSecuredCluster,
    async run(scene) {
      const environment = { HOLDFAST_CA: caOf(scene), HOLDFAST_TOKEN_FILE: await issueToken(scene) };
      const { client } = await scene.client({ environment, spell: overTls });
      const hold = await client.lock(scene.name("a"));
      expect((await client.request("elsewhere").reply).error).toBe("other");

      await issueToken(scene);

      await client.lock(scene.name("b"));
      await client.release(hold);
      expect(await scene.operator.heldUnder("")).toEqual([scene.name("b")]);
    },
  },
  {
    title: "reads endpoints, CA files and token files in each documented form",
    needs: ["tls"],
    cluster: startSecuredCluster,
    async run(scene) {
      const [ca, token] = [readFileSync(caOf(scene), "utf8"), readFileSync(await issueToken(scene), "utf8")];
      for (const [name, { endpoints, save, caComment = "" }] of Object.entries(inputs)) {
        const saved = (suffix: string, text: string): string => {
          const file = join(scene.cluster.directory, name + suffix);
          writeFileSync(file, save?.(text) ?? text);
          return file;
        };
        const environment = {
          HOLDFAST_CA: save === undefined ? ca : saved(".crt", caComment + ca),
          HOLDFAST_TOKEN_FILE: saved(".token", token),
        };
        const { client, proxy } = await scene.client({ environment, spell: endpoints });

        expect(await client.request(scene.name(name)).reply, name).toHaveProperty("fence");
        expect(proxy.hasSeenToken, "a token in plaintext").toBe(false);
        client.signal("SIGKILL");
      }
    },
  },
  {
    title: "rejects a token or CA file that is not UTF-8, and names the file and the remedy",
    needs: ["tls"],
    async run(scene) {
      const files = {
        HOLDFAST_TOKEN_FILE: Buffer.from("\ufeffhft_secret\r\n", "utf16le"),
        HOLDFAST_CA: Buffer.from(`# Zürich\n${rootCertificates[0]}`, "latin1"),
      };
      for (const [variable, content] of Object.entries(files)) {
        const file = join(scene.cluster.directory, scene.prefix.replace("/", `.${variable}`));
        writeFileSync(file, content);

        const started = scene.client({ environment: { [variable]: file } });

        await expect(started.then(({ client }) => client.lock(scene.name("a")))).rejects.toThrow(
          new RegExp(`${file}.* save it as UTF-8`),
        );
      }
    },
  },
  {
    title: "trusts an intermediate CA without its root, but not a sibling of it",
    needs: ["tls"],
    cluster: () => startCluster(1),
    async run(scene) {
      const openssl = new OpensslCa(scene.cluster.directory);
      const root = openssl.authority("Root");
      const [issuing, sibling] = [
        openssl.authority("Issuing", { by: root }),
        openssl.authority("Other", { by: root }),
      ];
      const { key, certificate } = openssl.leaf("IP:127.0.0.1", { by: issuing });
      const { port } = new URL(scene.cluster.urls[0] ?? "");
      const terminator = createServer({ key, cert: certificate + issuing.certificate }, (socket) =>
        pipeline(socket, connect(Number(port), "127.0.0.1"), socket, () => undefined),
      );
      await once(terminator.listen(0, "127.0.0.1"), "listening");
      scene.defer(() => terminator.close());
      const HOLDFAST_ENDPOINTS = `https://127.0.0.1:${(terminator.address() as AddressInfo).port}`;
      const lockWith = async ({ certificate: HOLDFAST_CA }: Issued) => {
        const { client } = await scene.client({ environment: { HOLDFAST_ENDPOINTS, HOLDFAST_CA } });
        return client.request(scene.name("a")).reply;
      };

      expect(await lockWith(sibling)).toHaveProperty("error");
      expect(await lockWith(issuing)).toHaveProperty("fence");
    },
  },
  {
    title: "reads a CA whose line breaks were changed, as text and from a file",
    needs: ["tls"],
    cluster: startSecuredCluster,
    async run(scene) {
      for (const [form, reformat] of Object.entries(caForms)) {
        const text = reformat(readFileSync(caOf(scene), "utf8"));
        const file = join(scene.cluster.directory, `${form}.crt`);
        writeFileSync(file, text);
        for (const [source, ca] of Object.entries({ text, file })) {
          const name = scene.name(`${form}-${source}`);
          const { client } = await scene.client({ environment: { HOLDFAST_CA: ca }, spell: overTls });

          expect(await client.request(name).reply, name).toHaveProperty("fence");
          client.signal("SIGKILL");
        }
      }
    },
  },
  {
    title: "does not trust a CA that is commented out",
    isCostly: true,
    needs: ["tls"],
    cluster: startSecuredCluster,
    async run(scene) {
      const [pem, file] = [readFileSync(caOf(scene), "utf8"), join(scene.cluster.directory, "retired.crt")];
      for (const text of [
        pem.replace(/^(?=.)/gm, "# "),
        `# ${pem}`,
        `# retired: ${pem.replaceAll("\n", "\\n")}`,
      ]) {
        writeFileSync(file, text);

        const started = scene.client({ environment: { HOLDFAST_CA: file }, spell: overTls });

        await expect(started.then(({ client }) => client.lock(scene.name("a")))).rejects.toThrow("ca.crt");
      }
    },
  },
  {
    title: "fails at once with the remedy if it has a token, and its endpoints have no scheme and no TLS",
    needs: ["tls"],
    async run(scene) {
      const [url = ""] = scene.cluster.urls;
      const down = `http://${await scene.cluster.spareAddresses(1)}`;
      const { client, proxy } = await scene.client({
        nodeUrls: [url, down],
        timeoutMs: 600_000,
        environment: { HOLDFAST_TOKEN: "hft_secret" },
        spell: withoutScheme,
      });

      const reply = await client.request(scene.name("a")).reply;

      expect(reply).toMatchObject({ error: "other", message: expect.stringContaining(proxy.urlOf(url)) });
      expect(proxy.hasSeenToken, "a token in plaintext").toBe(false);
    },
  },
  {
    title: "continues a hold and a wait over new connections after its token has expired",
    needs: ["tls", "position"],
    cluster: startSecuredCluster,
    async run(scene) {
      const environment = { HOLDFAST_TOKEN_FILE: await issueToken(scene) };
      const { client, proxy } = await scene.client({ environment });
      const hold = await client.lock(scene.name("held"));
      const rival = await scene.operator.compete(scene.name("awaited"));
      // The client must resend its acquire, because it gets no response.
      proxy.responseDelayMs = 2_000;
      const wait = client.request(scene.name("awaited"));
      await scene.untilQueued(scene.name("awaited"));

      await scene.operator.request("PUT", "tokens/worker", { expiresAt: "2020-01-01T00:00:00Z" });
      proxy.responseDelayMs = 0;
      proxy.reset();
      await pause(1_000);
      await rival.release();

      await succeeded(wait);
      await client.release(hold);
      expect((await client.request(scene.name("new")).reply).error).toBe("other");
    },
  },
  {
    title: "calls its token supplier again when a node rejects the token",
    needs: ["supplier"],
    cluster: startSecuredCluster,
    async run(scene) {
      const ttlMs = 9_000;
      const options = { ttlMs, environment: { HOLDFAST_CA: caOf(scene) }, spell: withoutScheme };
      const { client } = await scene.client({ ...options, tokenFile: await issueToken(scene) });
      const hold = await client.lock(scene.name("a"));
      expect((await client.request("elsewhere").reply).error).toBe("other");

      await issueToken(scene, { oldSecretMs: 0 });
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
      await client.lock(scene.name("b"));
    },
  },
  {
    title: "has no acquire rejected when its supplier's JWTs expire under 16 concurrent callers",
    isCostly: true,
    needs: ["supplier"],
    cluster: startSecuredCluster,
    async run(scene) {
      const { tokenFile, supply } = await admitJwts(scene);
      const issue = (): string => supply(jwtFor(jwtLifeMs));
      issue();
      const issuing = setInterval(issue, 200);
      scene.defer(() => clearInterval(issuing));
      const { client } = await scene.client({
        tokenFile,
        environment: { HOLDFAST_CA: caOf(scene) },
        spell: overTls,
      });
      await client.lock(scene.name("first"));
      let isRunning = true;
      const work = async (_: unknown, i: number): Promise<void> => {
        for (; isRunning; await pause(100)) await client.release(await client.lock(scene.name(`${i}`)));
      };
      /** A JWT that is issued now outlives the one that the client has. */
      const untilExpiry = (): Promise<void> => untilExpired(scene, issue());

      const expiries = untilExpiry()
        .then(untilExpiry)
        .finally(() => (isRunning = false));
      await Promise.all([expiries, ...Array.from({ length: 16 }, work)]);
    },
  },
  {
    title: "refreshes a JWT in the background, and keeps renewing while its supplier stalls",
    needs: ["refresh"],
    cluster: startSecuredCluster,
    async run(scene) {
      const { tokenFile, supply } = await admitJwts(scene);
      const ttlMs = 9_000;
      const options = { ttlMs, tokenFile, environment: { HOLDFAST_CA: caOf(scene) }, spell: overTls };
      const { client } = await scene.client(options);
      supply(jwtFor(2 * jwtLifeMs));
      const hold = await client.lock(scene.name("a"));
      const calls = supplierCalls(client);

      supply("stall");

      // Nodes renew with an expired JWT for another hour, so no rejection causes these calls.
      await scene.until("a refresh", () => supplierCalls(client) > calls);
      supply(jwtFor(600_000));
      await scene.until("a refresh after the stalled one", () => supplierCalls(client) > calls + 1);
      expect(await client.holds(hold)).toBe(true);
      await client.lock(scene.name("b"));
    },
  },
  {
    title: "fails a call whose token supplier stalls, and calls the supplier again later",
    needs: ["refresh"],
    async run(scene) {
      const tokenFile = join(scene.cluster.directory, scene.prefix.replace("/", ".token"));
      writeFileSync(tokenFile, "stall");
      const { client } = await scene.client({ tokenFile, timeoutMs: 3_000 });

      expect((await client.request(scene.name("a")).reply).error).toBe("other");

      writeFileSync(tokenFile, "hft_secret");
      await scene.until("a grant", async () => "fence" in (await client.request(scene.name("a")).reply));
    },
  },
  {
    title: "uses its last accepted JWT while the node cannot verify the new one",
    needs: ["refresh"],
    cluster: startSecuredCluster,
    async run(scene) {
      const { tokenFile, supply } = await admitJwts(scene);
      supply(jwtFor(600_000));
      const environment = { HOLDFAST_CA: caOf(scene), HOLDFAST_TOKEN_FILE: tokenFile };
      const ttlMs = 9_000;
      const { client, proxy } = await scene.client({ ttlMs, environment, spell: overTls });
      const hold = await client.lock(scene.name("a"));

      supply(jwtFor(600_000, new Signer("unpublished")));
      proxy.reset();
      await pause(ttlMs + 1_000);

      expect(await client.holds(hold)).toBe(true);
      await client.lock(scene.name("b"));
    },
  },
  {
    title: "retries an acquire if its last accepted JWT has expired and the node cannot verify the new one",
    needs: ["refresh"],
    cluster: startSecuredCluster,
    async run(scene) {
      const { tokenFile, supply } = await admitJwts(scene);
      let last = supply(jwtFor(jwtLifeMs));
      const issuing = setInterval(() => (last = supply(jwtFor(jwtLifeMs))), 200);
      scene.defer(() => clearInterval(issuing));
      const environment = { HOLDFAST_CA: caOf(scene), HOLDFAST_TOKEN_FILE: tokenFile };
      const { client, proxy } = await scene.client({
        ttlMs: 120_000,
        timeoutMs: 30_000,
        environment,
        spell: overTls,
      });
      await client.lock(scene.name("a"));
      clearInterval(issuing);
      await untilExpired(scene, last);
      supply(jwtFor(600_000, new Signer("unpublished")));
      // The next connection then presents the new JWT first.
      proxy.reset();

      const waits = ["b", "c", "d"].map((name) => client.request(scene.name(name)));
      await pause(4_000);
      supply(jwtFor(600_000));

      for (const wait of waits) await succeeded(wait);
    },
  },
  {
    title: "reports no loss if a release is rejected for its token, and retries it",
    needs: ["refresh"],
    cluster: startSecuredCluster,
    async run(scene) {
      const tokenFile = await issueToken(scene);
      const { client, proxy } = await scene.client({ tokenFile });
      const hold = await client.lock(scene.name("a"));
      const rotation = { newSecret: true, oldSecretMs: 0 };
      const { token } = await scene.operator.request("PUT", "tokens/worker", rotation);
      proxy.reset();

      const release = client.send("release", { hold: hold.id });
      await scene.until("a rejection", () => supplierCalls(client) > 1);
      writeFileSync(tokenFile, String(token));

      expect((await release.reply).error).not.toBe("lost");
      await scene.until("the release", async () => (await scene.operator.heldUnder("")).length === 0);
    },
  },
  {
    title: "records a job once its supplier replaces a rejected token",
    needs: ["refresh"],
    cluster: startSecuredCluster,
    async run(scene) {
      const tokenFile = await issueToken(scene);
      const { client, proxy } = await scene.client({ tokenFile });
      const call = client.send("work", { name: scene.name("a"), via: "once" });
      await scene.untilEvent(client, call, "working");
      const rotation = { newSecret: true, oldSecretMs: 0 };
      const { token } = await scene.operator.request("PUT", "tokens/worker", rotation);
      proxy.reset();

      await client.call("resume", { hold: call.id });
      await scene.until("two rejections", () => supplierCalls(client) > 2);
      writeFileSync(tokenFile, String(token));

      await succeeded(call);
      expect(await scene.operator.isDone(scene.name("a"), "k")).toBe(true);
    },
  },
];
