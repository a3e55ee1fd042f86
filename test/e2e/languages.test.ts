/**
 * Runs the example programs from docs/reference/other-languages.md, both inline and linked, against a
 * follower. Each example is skipped if its language is not installed.
 */

import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, type TestContext } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { readManual } from "../support/manual.ts";
import { root } from "../support/root.ts";
import { until } from "../support/wait.ts";

const page = readManual("reference/python.md", "reference/other-languages.md");
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ inProcess: true });
});

afterAll(async () => {
  await cluster.destroy();
});

async function send(method: string, url: string, body?: object): Promise<{ readonly waitedMs?: number }> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method, ...(body && { headers, body: JSON.stringify(body) }) });
  expect(response.ok).toBe(true);
  return (await response.json()) as { readonly waitedMs?: number };
}

/** Returns the example's source, from the page or from the file that the page links to. Skips excerpts. */
function programIn(language: string, file: string): string {
  const [, text] = new RegExp(`(?<!-->\\n)\`\`\`${language}\\n([^]*?)\`\`\``).exec(page) ?? [];
  if (text !== undefined) return text;
  expect(page).toContain(`(../examples/${file})`);
  return readFileSync(join(root, "docs/examples", file), "utf8");
}

const csharp = { language: "csharp", file: "nightly.cs", command: ["dotnet", "run"], version: "--version" };
type Language = typeof csharp;

function skipUnlessInstalled({ command: [name = ""], version }: Language, skip: TestContext["skip"]): void {
  const { status, stdout: installed } = spawnSync(name, [version], { encoding: "utf8" });
  skip(status !== 0, `\`${name}\` is not on the PATH`);
  skip(name === "dotnet" && Number.parseInt(installed, 10) < 10, "dotnet is older than 10");
}

/** Runs the program `text` against the node at `url`. Rejects unless it exits with 0. */
function run({ language, file, command: [name = "", ...args] }: Language, text: string, url: string) {
  const folder = mkdtempSync(join(cluster.directory, language));
  // Disable native AOT, for which .NET would download a compiler.
  const first = language === "csharp" ? "#:property PublishAot=false\n" : "";
  writeFileSync(join(folder, file), first + text.replace(/http:\/\/127\.0\.0\.1:740\d/g, url));
  const dotnetEnvironment = {
    DOTNET_CLI_HOME: folder,
    XDG_DATA_HOME: folder,
    DOTNET_CLI_TELEMETRY_OPTOUT: "1",
    DOTNET_GENERATE_ASPNET_CERTIFICATE: "false",
    NuGetAudit: "false",
  };
  const own = { HOLDFAST_ENDPOINTS: url, PYTHONPATH: join(root, "src/clients/python") };
  const env = { ...process.env, ...dotnetEnvironment, ...own };
  return promisify(execFile)(name, [...args, file], { cwd: folder, env });
}

it.for([{ language: "python", file: "nightly.py", command: ["python3"], version: "--version" }, csharp])(
  "the $language example waits for the lock, acquires it and releases it",
  async (program, { skip }) => {
    const text = programIn(program.language, program.file);
    expect(text).toContain("nightly");
    skipUnlessInstalled(program, skip);

    const leader = await cluster.leader();
    const [url = ""] = cluster.urls.filter((each) => each !== leader.url);
    const sessionId = `the-one-before-${program.language}`;
    // This session is never renewed, so its TTL must cover an example that is slow to start.
    await send("POST", `${url}/v1/sessions`, { sessionId, ttlMs: 300_000 });
    await send("POST", `${url}/v1/locks/nightly:acquire`, { sessionId });
    const ended = run(program, text, url);
    let hasExited = false;
    ended.finally(() => (hasExited = true)).catch(() => undefined);
    // Wait for longer than one of the example's long polls.
    await until(
      async () => hasExited || ((await send("GET", `${url}/v1/locks/nightly`)).waitedMs ?? 0) > 2_500,
    );
    await send("DELETE", `${url}/v1/sessions/${sessionId}`);
    const { stdout } = await ended;
    expect(stdout).toMatch(/^held.*fence\D+\d+/);

    expect(await send("GET", `${url}/v1/locks/nightly`)).toMatchObject({ state: "free" });
  },
);

describe("the csharp example", () => {
  const program = csharp;

  it.for([
    { field: "ended", entry: { reason: "max-hold", revision: 2 }, message: "the cluster ended the hold" },
    {
      field: "revokes",
      entry: { leftMs: 100, reason: "hotfix" },
      message: "grace period of a revoke expired",
    },
  ])(
    "stops its work when a keepalive response lists its claim in $field",
    async ({ field, entry, message }, { skip }) => {
      skipUnlessInstalled(program, skip);
      // Use a stub to test each field separately. A real cluster reports a revocation first in one field and
      // then in the other. A program that reads only one field would therefore still pass.
      const stub = createServer((request, response) => {
        const loss = request.url?.endsWith(":keepalive") ? { [field]: [{ claimId: "c", ...entry }] } : {};
        response.end(JSON.stringify({ ended: [], revokes: [], ...loss }));
      }).listen(0, "127.0.0.1");
      onTestFinished(() => void stub.close());
      await once(stub, "listening");
      const text = programIn(program.language, program.file).replace("(300); // the work", "(30_000);");

      const ended = run(program, text, `http://127.0.0.1:${(stub.address() as AddressInfo).port}`);

      await expect(ended).rejects.toMatchObject({ stderr: expect.stringContaining(message) });
    },
  );
});
