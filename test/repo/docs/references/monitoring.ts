/** The reference pages for metrics and log events. */
import { logEvents } from "../../../../src/base/log-events.ts";
import { type MetricEntry, metricCatalog, metricPrefix } from "../../../../src/server/metrics/catalog.ts";
import { capitalize, code, page, table } from "./markdown.ts";

export function metricsPage(): string {
  const rows = Object.entries<MetricEntry>(metricCatalog).map(([name, { kind, labels = [], help }]) => [
    code(metricPrefix + name),
    kind,
    labels.map(code).join(", "),
    capitalize(help),
  ]);
  return page(
    "Metrics",
    "[Monitoring](../operations/monitoring.md) explains how to scrape and aggregate them. Counters start at 0 with the process; those of HTTP\n" +
      "routes and campaigns are absent until their first event. Only the metrics of monitored jobs have a label that a client chose.",
    table(["Metric", "Type", "Labels", "Description"], rows),
  );
}

export function logEventsPage(): string {
  return page(
    "Log events",
    "The values of `event` in a node's [log](../operations/monitoring.md#logs).",
    table(
      ["Event", "Meaning"],
      Object.entries(logEvents).map(([event, meaning]) => [code(event), meaning]),
    ),
  );
}
