/** Runs Prometheus with the shipped rules until the test ends. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { stringify } from "yaml";
import { bodyOf, type Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";
import { find } from "./programs.ts";

export const prometheus = find("prometheus");

type Series = { readonly metric: Readonly<Record<string, string>>; readonly value: [number, string] };

/** Scrapes every node twice: as the job `named` with a token that reads names, and as `unnamed` without one. */
export async function startPrometheus(cluster: Cluster, token: string) {
  const targets = cluster.urls.map((url) => new URL(url).host);
  const config = join(cluster.directory, "prometheus.yml");
  const rules = join(cluster.directory, "alerts.yaml");
  const shipped = readFileSync(join(root, "docs/deploy/monitoring/alerts.yaml"), "utf8");
  // The promtool tests cover the real delays of the job alerts.
  writeFileSync(rules, shipped.replace(/(alert: HoldfastJob.*? for:) \w+/gs, "$1 2s"));
  const scrape = { static_configs: [{ targets }] };
  writeFileSync(
    config,
    stringify({
      global: { scrape_interval: "1s", evaluation_interval: "1s" },
      rule_files: [rules],
      scrape_configs: [
        { job_name: "named", ...scrape, authorization: { credentials: token } },
        { job_name: "unnamed", ...scrape },
      ],
    }),
  );
  const [address] = await cluster.spareAddresses(1);
  const flags = {
    "config.file": config,
    "storage.tsdb.path": join(cluster.directory, "tsdb"),
    "web.listen-address": address,
  };
  const child = spawn(
    prometheus as string,
    Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`),
    { stdio: "ignore" },
  );
  const exited = once(child, "exit");
  onTestFinished(async () => void (child.kill("SIGKILL"), await exited));
  return async (query: string): Promise<readonly Series[]> => {
    const body = await bodyOf(`http://${address}/api/v1/query?query=${encodeURIComponent(query)}`);
    return (body?.["data"] as { result: Series[] } | undefined)?.result ?? [];
  };
}
