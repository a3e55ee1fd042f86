/**
 * A minimal PromQL checker. Metric names, labels and error codes must be in the catalog. Any other identifier
 * must be on the list of functions that we use. The checker is not a parser, so a syntactically invalid query
 * may pass.
 */
import { errorCodes } from "../../../src/api/errors.ts";
import { type MetricEntry, metricCatalog, metricPrefix } from "../../../src/server/metrics/catalog.ts";

/** Labels that Prometheus adds to every scraped series. */
const scrapeLabels = ["job", "instance"];
const keywords = new Set(
  "sum max min count rate increase last_over_time max_over_time min_over_time quantile histogram_quantile absent vector time by or and unless".split(
    " ",
  ),
);
/** Every node counts these events, so a sum over nodes would count each event once per node. */
const replicatedCounters =
  /^(sessions_opened_total|sessions_ended_total|claims_granted_total|claim_(wait|hold)_seconds|(holds|waits)_ended_total)$/;

interface KnownMetric {
  readonly name: string;
  readonly labels: readonly string[];
}

/** Returns one message per problem in the expression. */
export function validatePromql(expr: string): readonly string[] {
  const errors: string[] = [];
  const known: KnownMetric[] = [];
  // Prometheus itself publishes these two.
  const own = expr.replace(/\bALERTS\{[^}]*\}|\bup\b/g, " ");
  const rest = own.replace(/\b(holdfast_\w+)(\{[^}]*\})?/g, (_, series: string, selector = "{}") => {
    const metric = metricOf(series);
    if (metric === undefined) errors.push(`${series} is not a known metric`);
    else {
      known.push(metric);
      errors.push(...validateSelector(metric, series, selector));
    }
    return " ";
  });
  if (known.length === 0 && errors.length === 0) errors.push("the expression uses no Holdfast metric");
  const bare = rest.replace(/\b(?:by|on) \(([^)]*)\)/g, (_, list: string) => {
    for (const label of list.split(",").map((each) => each.trim()))
      if (!known.some(({ labels }) => labels.includes(label)))
        errors.push(`no metric in the expression has the label ${label}`);
    return " ";
  });
  for (const [word] of bare.replace(/\[[^\]]*\]/g, " ").matchAll(/\b[A-Za-z_]\w*/g))
    if (!keywords.has(word)) errors.push(`${word} is not a known function`);
  if (expr.split("(").length !== expr.split(")").length) errors.push("unbalanced parentheses");
  if (/\bsum\b/.test(expr) && known.some(({ name }) => replicatedCounters.test(name)))
    errors.push("every node counts the same events: use max, not sum");
  return errors;
}

/**
 * Finds the metric that a series belongs to. A series matches a histogram only if its name ends in _bucket,
 * _sum or _count.
 */
function metricOf(series: string): KnownMetric | undefined {
  const name = series.slice(metricPrefix.length);
  const baseName = name.replace(/_(bucket|sum|count)$/, "");
  const entry = entryOf(name);
  if (entry !== undefined)
    return entry.kind === "histogram"
      ? undefined
      : { name, labels: [...(entry.labels ?? []), ...scrapeLabels] };
  const histogram = entryOf(baseName);
  if (histogram?.kind !== "histogram") return undefined;
  const le = name.endsWith("_bucket") ? ["le"] : [];
  return { name: baseName, labels: [...(histogram.labels ?? []), ...le, ...scrapeLabels] };
}

function entryOf(name: string): MetricEntry | undefined {
  return Object.hasOwn(metricCatalog, name) ? metricCatalog[name as keyof typeof metricCatalog] : undefined;
}

function validateSelector({ labels }: KnownMetric, series: string, selector: string): readonly string[] {
  const inside = selector.slice(1, -1).trim();
  if (inside === "") return [];
  return inside.split(/,\s*/).flatMap((matcher) => {
    const [, label = "", , value = ""] = /^(\w+)(=~|!~|!=|=)"([^"]*)"$/.exec(matcher) ?? [];
    if (label === "") return [`${matcher} is not a valid label matcher`];
    if (!labels.includes(label)) return [`${series} has no label ${label}`];
    if (label !== "code") return [];
    const unknown = value.split("|").filter((code) => !(errorCodes as readonly string[]).includes(code));
    return unknown.map((code) => `${code} is not a known error code`);
  });
}
