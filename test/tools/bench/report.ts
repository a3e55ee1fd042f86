/** The benchmark's result file, and its tables. Pure functions. */
import { choices } from "./settings.ts";
import { mean, pairedRatio } from "./stats.ts";

/** A value for each round, by subject. The first subject is the one under test. */
export type Series = Readonly<Record<string, readonly number[]>>;

export interface Comparison {
  readonly title: string;
  readonly warmUp: Series;
  readonly figures: Readonly<Record<string, Series>>;
}

export interface BenchResult {
  readonly command: string;
  readonly machine: string;
  /** The description of each subject. */
  readonly subjects: Readonly<Record<string, string>>;
  readonly comparisons: readonly Comparison[];
}

/** Two identical clusters can differ by this fraction for a whole run, which its rounds do not show. */
const controlSpread = 0.07;
/** A change in the machine's speed affects different systems unequally, so their ratio varies more between runs. */
const peerSpread = 0.15;

export function formatComparison({ title, figures }: Comparison): string {
  return formatTable(`\`${title}\``, figures);
}

export interface Ratio {
  readonly ratio: number;
  readonly margin: number;
}

/** Describes how the first subject's figure in a row compares with another's. */
type RatioFormat = (paired: Ratio, row: string) => string;

const withMargin: RatioFormat = ({ ratio, margin }) => `${ratio.toFixed(2)} ± ${margin.toFixed(2)}`;

/** Each cell has the mean and, by default, the first subject's as a multiple of it. */
export function formatTable(title: string, rows: Comparison["figures"], formatRatio = withMargin): string {
  const subjects = [...new Set(Object.values(rows).flatMap(Object.keys))];
  const [first = "", ...others] = subjects;
  const lines = Object.entries(rows).map(([name, series]) => {
    const own = series[first] ?? [];
    const cells = others.map((other) =>
      formatCell(own, series[other] ?? [], other, (paired) => formatRatio(paired, name)),
    );
    return [name, formatMean(own), ...cells];
  });
  return [[title, ...subjects], ["---", ...subjects.map(() => "--:")], ...lines]
    .map((cells) => `| ${cells.join(" | ")} |`)
    .join("\n");
}

function formatMean(values: readonly number[]): string {
  if (values.length === 0) return "–";
  const value = mean(values);
  return value.toLocaleString("en-US", { maximumFractionDigits: value < 10 ? 2 : value < 100 ? 1 : 0 });
}

function formatCell(
  own: readonly number[],
  other: readonly number[],
  subject: string,
  formatRatio: (paired: Ratio) => string,
): string {
  const paired = pairedRatio(own, other);
  if (paired === undefined || own.join() === other.join()) return formatMean(other);
  const spread = choices.system.some((system) => system === subject) ? peerSpread : controlSpread;
  const margin = Math.hypot(paired.margin, spread * paired.ratio);
  return `${formatMean(other)} (${formatRatio({ ratio: paired.ratio, margin })})`;
}
