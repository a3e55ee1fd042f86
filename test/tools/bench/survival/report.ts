/** Collects the results of the survival benchmark. Progress goes to stderr as it happens. */
import { markdownTable } from "../tables.ts";
import type { Clients } from "./clients.ts";

/** Keyed by column title. */
export type Row = Readonly<Record<string, string | number | undefined>>;

export class Report {
  readonly rows: Row[] = [];
  readonly messages: string[] = [];

  progress(text: string): void {
    console.error(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${text}`);
  }

  /** Also records the clients' first few losses and errors. */
  add(clients: Clients, figures: Row): void {
    const row = { client: clients.kind, ...figures };
    this.rows.push(row);
    this.progress(JSON.stringify(row));
    for (const kind of ["lost", "error"] as const)
      for (const { name, message } of clients.events(kind).slice(0, 2)) {
        this.messages.push(`row ${this.rows.length}, ${kind} ${name}: ${message}`);
        this.progress(`  ${kind} ${name}: ${message}`);
      }
  }

  table(): string {
    const titles = Object.keys(this.rows[0] ?? {});
    return markdownTable(
      titles,
      this.rows.map((row) => titles.map((title) => String(row[title] ?? "–"))),
    );
  }
}

/** `atMs` is infinite for an event that did not happen while the benchmark waited. */
export function secondsSince(fromMs: number, atMs = Number.POSITIVE_INFINITY): number | "timeout" {
  return Number.isFinite(atMs) ? Math.max(0, Math.round((atMs - fromMs) / 10) / 100) : "timeout";
}
