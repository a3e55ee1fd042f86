/** Tests the server-rendered status page: its content, access control and browser security headers. */
import { createHash } from "node:crypto";
import { describe, expect, it } from "vitest";
import type { AccessRole } from "../../../../src/api/access.ts";
import { tokenBytes, tokenOf } from "../../../../src/api/tokens.ts";
import { followerOf, memberOf, type ServedNode, serve, startServer, stubNode } from "../harness.ts";

async function pageOf({ url }: Pick<ServedNode, "url">, headers: Readonly<Record<string, string>> = {}) {
  const response = await fetch(url, { headers });
  return { status: response.status, headers: response.headers, html: await response.text() };
}

describe("the status page", () => {
  it("shows the leader, members and held locks without JavaScript", async () => {
    const server = await startServer();
    const sessionId = await server.openSession({ label: "billing@web-3" });
    await server.request("POST", "/v1/locks/orders/42:acquire", { sessionId });

    const { status, headers, html } = await pageOf(server);

    expect([status, headers.get("content-type")]).toEqual([200, "text/html; charset=utf-8"]);
    expect(html).toContain("Healthy: single-member cluster. Leader: n1.");
    expect(html).toContain('<a href="#lock=orders%2F42" class="name"><bdi>orders/42</bdi></a>');
    expect(html).toContain("<bdi>billing@web-3</bdi>");
    await server.close();
  });

  it("escapes HTML in names and labels", async () => {
    const server = await startServer();
    const label = `"><script>alert(1)</script>`;
    const name = `<img src=x onerror="alert('1')">`;
    const sessionId = await server.openSession({ label });
    await server.request("POST", `/v1/locks/${encodeURIComponent(name)}:acquire`, { sessionId });

    const { html } = await pageOf(server);

    expect(html).toContain("<bdi>&lt;img src=x onerror=&quot;alert(&#39;1&#39;)&quot;&gt;</bdi>");
    expect(html).toContain("<bdi>&quot;&gt;&lt;script&gt;alert(1)&lt;/script&gt;</bdi>");
    expect([...html.matchAll(/<(script|img)[^>]*>/g)].map(([tag]) => tag)).toEqual([
      '<script type="module" src="page/main.js">',
    ]);
    await server.close();
  });

  it("sets a CSP that allows only its own scripts and forbids framing", async () => {
    const served = await serve(stubNode());

    for (const path of ["/", "/page/main.js", "/page/style.css", "/page/icon.svg"]) {
      const { status, headers } = await fetch(served.url + path);

      expect([path, status]).toEqual([path, 200]);
      expect(headers.get("x-content-type-options")).toBe("nosniff");
      expect(headers.get("referrer-policy")).toBe("no-referrer");
      const policy = headers.get("content-security-policy") ?? "";
      expect(policy).toMatch(/^default-src 'none'; script-src 'self'; /);
      expect(policy).toContain("frame-ancestors 'none'");
      expect(policy).not.toContain("unsafe");
    }
    await served.server.close();
  });

  it("serves a script that imports nothing, and no other file", async () => {
    const served = await serve(stubNode());

    const response = await fetch(`${served.url}/page/main.js`);

    expect(response.headers.get("content-type")).toBe("text/javascript; charset=utf-8");
    expect(await response.text()).not.toMatch(/^import /m);
    for (const name of ["main.ts", "main.js.map", "main.d.ts", "..%2Fserver.js", "__proto__"])
      expect((await served.request("GET", `/page/${name}`)).body["code"]).toBe("not-found");
    await served.server.close();
  });
});

describe("the status page of a secured cluster", () => {
  const token = tokenOf(new Uint8Array(tokenBytes).fill(7));
  let anonymous: AccessRole = "none";
  const access = {
    adminHash: () => createHash("sha256").update(token).digest("hex"),
    anonymous: () => anonymous,
  };

  it("loads for everyone but shows only what the caller may read", async () => {
    const audited: unknown[] = [];
    const audit = (entry: unknown): void => void audited.push(entry);
    const server = await startServer({ http: { access: () => access, audit } });
    const own = { "holdfast-token": token };
    const sessionId = (await server.request("POST", "/v1/sessions", {}, own)).body["sessionId"];
    await server.request("POST", "/v1/locks/secret-name:acquire", { sessionId }, own);
    const seen = async (headers = {}) => {
      const { status, html } = await pageOf(server, headers);
      const has = (text: string): boolean => html.includes(text);
      return [status, has('data-needs="token"'), has("single-member cluster"), has("secret-name")];
    };

    expect(await seen()).toEqual([200, true, false, false]);
    expect(audited).toEqual([]);
    expect(await seen(own)).toEqual([200, false, true, true]);
    anonymous = "monitor";
    expect(await seen()).toEqual([200, false, true, false]);
    anonymous = "read";
    expect(await seen()).toEqual([200, false, true, true]);
    await server.close();
  });
});

describe("the status page of an unhealthy node", () => {
  it("explains why the node is not part of a cluster yet", async () => {
    const served = await serve(undefined);

    const { status, html } = await pageOf(served);

    expect(status).toBe(200);
    expect(html).toContain("Node n1 has not joined a cluster yet: waiting for n2, n3.");
    await served.server.close();
  });

  it("reports loss of quorum and still shows the local state", async () => {
    const members = [memberOf("n1"), memberOf("n2", { state: "down" }), memberOf("n3", { state: "down" })];
    const status = () => ({ ...followerOf(undefined), members });
    const served = await serve(stubNode({ status }));

    const { html } = await pageOf(served);

    expect(html).toContain("cannot reach a quorum.");
    expect(html).toContain("Longest holds");
    await served.server.close();
  });

  it("shows the lock count as unknown, not zero, just after startup", async () => {
    const reply = { kind: "not-leader", leader: undefined } as const;
    const status = () => ({ ...followerOf(undefined), stalenessMs: undefined });
    const served = await serve(stubNode({ status, read: (respond) => respond(reply) }));

    const { html } = await pageOf(served);

    expect(html).toContain("it cannot list locks yet");
    expect(html).toContain("<dt>locks</dt><dd>?</dd>");
    expect(html).not.toContain("<dd>0</dd>");
    await served.server.close();
  });

  it("renders without waiting for a quorum read", async () => {
    const status = () => ({ ...followerOf("n1"), stalenessMs: undefined });
    const served = await serve(stubNode({ status, read: () => undefined }));

    const { status: code, html } = await pageOf(served);

    expect(code).toBe(200);
    expect(html).toContain("n1</b> follower");
    expect(html).toContain("This node did not respond in time.");
    await served.server.close();
  });
});
