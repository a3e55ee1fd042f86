/** Runs Prometheus with the shipped rules. Their durations are shortened; their thresholds are not changed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../../support/root.ts";
import { probe } from "../probe.ts";
import type { Workspace } from "./workspace.ts";

const speedUp = 30;
/** How long an alert can outlast a fault: the range of `HoldfastManyElections`, and a few scrapes. */
export const alertsSettleMs = (15 * 60_000) / speedUp + 5_000;
const unitSeconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/** Returns each firing alert's name and label values. */
export type FiringAlerts = () => Promise<readonly (readonly string[])[]>;

export function startPrometheus(
  workspace: Workspace,
  address: string,
  targets: readonly string[],
): FiringAlerts {
  const rules = readFileSync(join(root, "docs/deploy/monitoring/alerts.yaml"), "utf8").replace(
    /(?<=for: |\[)(\d+)([smhd])\b/g,
    (_, count, unit) => `${Math.max(3, Math.round((count * (unitSeconds[unit] ?? 1)) / speedUp))}s`,
  );
  const config = {
    global: { scrape_interval: "1s", evaluation_interval: "1s" },
    rule_files: [workspace.write("alerts.yaml", rules)],
    scrape_configs: [
      {
        job_name: "holdfast",
        scheme: "https",
        tls_config: { ca_file: workspace.path("tls/ca.crt") },
        authorization: { credentials_file: workspace.path("prometheus.token") },
        static_configs: [{ targets }],
      },
    ],
  };
  workspace.start("prometheus", [
    "setsid",
    "prometheus",
    `--config.file=${workspace.write("prometheus.yml", JSON.stringify(config))}`,
    `--storage.tsdb.path=${workspace.path("prometheus")}`,
    `--web.listen-address=${address}`,
  ]);
  return async () => {
    type Alerts = { data: { alerts: { state: string; labels: Record<string, string> }[] } };
    const body = await probe<Alerts>(`http://${address}/api/v1/alerts`, undefined, 30_000);
    if (body === undefined) throw new Error("Prometheus does not respond; see prometheus.log");
    return body.data.alerts
      .filter(({ state }) => state === "firing")
      .map(({ labels }) => Object.values(labels));
  };
}
