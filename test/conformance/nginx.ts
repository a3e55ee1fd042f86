/** Runs a real nginx for a scenario, with the manual's configuration or another. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { find } from "../interop/programs.ts";
import { statusOf } from "../support/cluster.ts";
import { blocksIn, readManual } from "../support/manual.ts";
import { freePorts } from "../support/ports.ts";
import { root } from "../support/root.ts";
import type { Scene } from "./scene.ts";

const nginx = find("nginx");
export const nginxSkipReason = nginx === undefined ? "`nginx` is not installed" : undefined;

/** Returns the manual's `upstream` and `server` blocks, for these nodes. */
export function documentedConfig(nodeUrls: readonly string[]): string {
  const page = readFileSync(join(root, "docs/operations/load-balancer.md"), "utf8");
  const [, block = ""] = /```nginx\n(.*?)```/s.exec(page) ?? [];
  return block.replace(/10\.0\.0\.([123]):7400/g, (_, n) => new URL(nodeUrls[Number(n) - 1] ?? "").host);
}

/** Like `documentedConfig`, with the `server` block for a secured cluster. Its files are in `directory`. */
export function documentedSecuredConfig(nodeUrls: readonly string[], directory: string): string {
  const [, server = ""] = blocksIn(readManual("operations/load-balancer.md"), "nginx");
  return documentedConfig(nodeUrls).replace(/^server \{.*/ms, () =>
    server.replaceAll("/etc/nginx/holdfast", directory),
  );
}

/** Starts nginx and returns its URL. `config` is the content of the `http` block, with `listen 7400`. */
export async function startNginx(scene: Pick<Scene, "defer" | "until">, config: string): Promise<string> {
  const [port] = await freePorts(1);
  const directory = mkdtempSync(join(tmpdir(), "holdfast-nginx-"));
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path ${directory};`,
  );
  if (!config.includes("listen 7400")) throw new Error("the configuration must have `listen 7400`");
  writeFileSync(
    join(directory, "nginx.conf"),
    `daemon off; master_process off; pid ${directory}/pid; error_log stderr emerg; events {}
     http { access_log off; ${paths.join(" ")}\n${config.replace("listen 7400", `listen 127.0.0.1:${port}`)}\n}`,
  );
  const child = spawn(nginx ?? "nginx", ["-c", join(directory, "nginx.conf"), "-p", directory]);
  const closed = once(child, "close");
  let stderr = "";
  child.stderr.on("data", (text) => (stderr += text));
  scene.defer(async () => {
    child.kill("SIGKILL");
    await closed;
    rmSync(directory, { recursive: true });
  });
  const url = `http://127.0.0.1:${port}`;
  await scene.until("nginx", async () => {
    if (child.exitCode !== null) throw new Error(`nginx exited: ${stderr}`);
    return (await statusOf(`${url}/livez`)) !== undefined;
  });
  return config.includes("listen 7400 ssl") ? url.replace("http:", "https:") : url;
}
