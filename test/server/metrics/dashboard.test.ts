/**
 * Tests the dashboard and alerts in docs/deploy/monitoring. They must query only published metrics, have
 * descriptions, and link to existing pages.
 */
import { existsSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { Metrics } from "../../../src/server/metrics/metrics.ts";
import { validatePromql } from "./promql.ts";

const root = new URL("../../../", import.meta.url);

function readFile(path: string): string {
  return readFileSync(new URL(path, root), "utf8");
}

describe("the PromQL checker", () => {
  it("accepts expressions on published metrics", () => {
    for (const expr of [
      "sum(holdfast_raft_is_serving)",
      'max by (reason) (rate(holdfast_holds_ended_total{job="$job"}[$__rate_interval]))',
      "histogram_quantile(0.99, max by (le) (rate(holdfast_claim_wait_seconds_bucket[5m]))) > 1.5e3",
      'sum by (code) (rate(holdfast_http_problems_total{code=~"quota|overloaded"}[5m]))',
      "holdfast_storage_write_entries_sum / holdfast_storage_write_entries_count",
    ])
      expect(validatePromql(expr), expr).toEqual([]);
  });

  it("rejects unknown identifiers and sums of replicated counters", () => {
    for (const [expr, error] of [
      ["sum(holdfast_raft_is_dreaming)", "holdfast_raft_is_dreaming is not a known metric"],
      ["rate(holdfast_raft_term_bucket[5m])", "holdfast_raft_term_bucket is not a known metric"],
      // A histogram is published as three series, none of which has the bare name.
      ["holdfast_claim_wait_seconds", "holdfast_claim_wait_seconds is not a known metric"],
      ["holdfast_toString", "holdfast_toString is not a known metric"],
      ['holdfast_claims{sort="held"}', "holdfast_claims has no label sort"],
      ["max by (mood) (holdfast_claims)", "no metric in the expression has the label mood"],
      ["sum by (le) (holdfast_storage_write_seconds_count)", "no metric in the expression has the label le"],
      ['holdfast_http_problems_total{code="grumpy"}', "grumpy is not a known error code"],
      ["guess(holdfast_claims)", "guess is not a known function"],
      ["max(holdfast_claims", "unbalanced parentheses"],
      ["sum(rate(holdfast_claims_granted_total[5m]))", "every node counts the same events: use max, not sum"],
      ["1 + 1", "the expression uses no Holdfast metric"],
    ] as const)
      expect(validatePromql(expr), expr).toContain(error);
  });
});

interface Panel {
  readonly id: number;
  readonly type: string;
  readonly title?: string;
  readonly description?: string;
  readonly datasource?: unknown;
  readonly gridPos: { readonly x: number; readonly y: number; readonly w: number; readonly h: number };
  readonly targets?: readonly {
    readonly refId: string;
    readonly expr: string;
    readonly datasource: unknown;
  }[];
}

describe("docs/deploy/monitoring/holdfast.json", () => {
  const dashboard = JSON.parse(readFile("docs/deploy/monitoring/holdfast.json")) as {
    readonly id: null;
    readonly uid?: string;
    readonly schemaVersion: number;
    readonly panels: readonly Panel[];
    readonly templating: { readonly list: readonly { readonly name: string; readonly type: string }[] };
  };
  const { panels } = dashboard;
  const anySource = { type: "prometheus", uid: "${datasource}" };

  it("is portable: its data source is a variable and it has no ID", () => {
    expect(dashboard.id).toBeNull();
    expect(dashboard.uid).toBeUndefined();
    expect(dashboard.schemaVersion).toBe(39);
    expect(dashboard.templating.list.map(({ name, type }) => `${name}: ${type}`)).toEqual([
      "datasource: datasource",
      "job: query",
    ]);
    for (const { type, datasource, targets = [] } of panels) {
      if (type !== "row") expect(datasource).toEqual(anySource);
      for (const target of targets) expect(target.datasource).toEqual(anySource);
    }
  });

  it("has non-overlapping panels with unique IDs, titles and descriptions", () => {
    expect(new Set(panels.map(({ id }) => id)).size).toBe(panels.length);
    for (const { title = "", description = "" } of panels) {
      expect(title).toMatch(/^[A-Z]/);
      expect(description, title).toMatch(/^.{15,}\.$/);
    }
    const cells = panels.flatMap(({ gridPos: { x, y, w, h } }) =>
      Array.from({ length: w * h }, (_, i) => `${x + (i % w)}/${y + Math.floor(i / w)}`),
    );
    expect(new Set(cells).size).toBe(cells.length);
    expect(panels.every(({ gridPos: { x, w } }) => x + w <= 24)).toBe(true);
  });

  for (const { title = "", type, targets = [] } of panels) {
    if (type === "row") continue;
    it(`queries only published metrics in the panel ${title}`, () => {
      expect(targets.length).toBeGreaterThan(0);
      expect(new Set(targets.map(({ refId }) => refId)).size).toBe(targets.length);
      for (const { expr } of targets) {
        expect(validatePromql(expr), expr).toEqual([]);
        // Every series must be filtered to the selected cluster.
        expect(expr.match(/holdfast_\w+/g)?.length).toBe(expr.match(/job="\$job"/g)?.length);
      }
    });
  }
});

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly summary: string; readonly runbook: string };
}

/** Returns the heading anchors as GitHub generates them. */
function anchorsOf(page: string): readonly string[] {
  return [...page.matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\w\- ]/g, "")
      .replaceAll(" ", "-"),
  );
}

describe("docs/deploy/monitoring/alerts.yaml", () => {
  const file = parse(readFile("docs/deploy/monitoring/alerts.yaml")) as {
    readonly groups: readonly { readonly rules: readonly Rule[] }[];
  };
  const rules = file.groups.flatMap((group) => group.rules);

  it("has uniquely named rules", () => {
    expect(rules.length).toBeGreaterThanOrEqual(8);
    expect(new Set(rules.map(({ alert }) => alert)).size).toBe(rules.length);
  });

  for (const { alert, expr, labels, annotations } of rules) {
    it(`${alert} queries published metrics and has a summary and a valid runbook link`, () => {
      expect(alert).toMatch(/^Holdfast[A-Z]\w+$/);
      expect(validatePromql(expr), expr).toEqual([]);
      expect(["critical", "warning", "info"]).toContain(labels.severity);
      expect(annotations.summary).toMatch(/^\{\{ \$labels\.(job|instance) \}\}: .{20,}\.$/);
      const [path = "", anchor = ""] = annotations.runbook.split("#");
      expect(existsSync(new URL(path, root)), path).toBe(true);
      expect(anchorsOf(readFile(path))).toContain(anchor);
      const [, command] = /Run `(holdfast [^`{]+)/.exec(annotations.summary) ?? [];
      const runbook = readFile(path)
        .split(/^## /m)
        .find((section) => section.startsWith(`${alert}\n`));
      expect(runbook).toContain(`\n\nRun \`${command}`);
    });
  }

  it("has the rules that docs/operations/runbooks.md lists", () => {
    const listed = [...readFile("docs/operations/runbooks.md").matchAll(/^## (Holdfast\w+)$/gm)].map(
      ([, name]) => name,
    );

    expect(listed).toEqual(rules.map(({ alert }) => alert));
  });

  /** `increase()` misses the event that creates a series, so each series must exist from startup. */
  it("computes rates only over series that a node publishes from startup", async () => {
    const metrics = new Metrics({ version: "1.2.3", readGauges: () => undefined });
    const published = (await metrics.text()).split("\n");
    metrics.close();
    const counted = rules.flatMap(({ expr }) => [
      ...expr.matchAll(/(?:increase|rate)\((\w+)(?:\{(\w+)=~?"([^"]*)"\})?\[/g),
    ]);

    expect(counted.length).toBeGreaterThanOrEqual(5);
    for (const [, name = "", label, values = ""] of counted)
      for (const value of values.split("|")) {
        // Its alert needs hundreds of events over minutes, so the first ones do not matter.
        if (name === "holdfast_limit_rejections_total") continue;
        const series = label === undefined ? name : `${name}{${label}="${value}"}`;
        expect(
          published.some((line) => line.startsWith(series.replace("}", ""))),
          series,
        ).toBe(true);
      }
  });
});
