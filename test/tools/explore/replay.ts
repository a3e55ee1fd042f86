/** Replays a trace printed by the explorer, line by line, and reports the resulting member states. */
import { lastIndex } from "../../../src/core/raft/log.ts";
import { Cluster, type Row } from "./cluster.ts";
import { entriesIn, type Member } from "./core.ts";
import { scopeOf } from "./scope.ts";

export class Replay {
  #at: { readonly cluster: Cluster; readonly row: Row } | undefined;

  /**
   * Replays one line. The first line is `explore` followed by a scope, and each later line is a step. Returns
   * one output line per member that changed.
   */
  play(line: string): string {
    if (line.startsWith("explore ")) {
      const cluster = new Cluster(scopeOf(line.slice("explore ".length)));
      this.#at = { cluster, row: cluster.first() };
      return cluster.membersIn(this.#at.row).map(formatMember).join("\n");
    }
    if (this.#at === undefined) throw new Error("a trace must start with `explore` and a scope");
    const { cluster, row } = this.#at;
    let next: Row | undefined;
    cluster.successors(
      row,
      (reached, violation, text) => {
        if (text === line && violation === undefined) next ??= reached.slice();
      },
      true,
    );
    if (next === undefined) return "this step is not possible";
    const before = cluster.membersIn(row).map(formatMember);
    this.#at = { cluster, row: next };
    return cluster
      .membersIn(next)
      .map(formatMember)
      .filter((text, i) => text !== before[i])
      .join("\n");
  }
}

function formatMember({ id, core, disk }: Member): string {
  const { role, currentTerm, votedFor, commitIndex, log } = core;
  const terms = entriesIn(log.entries).map(({ term }) => term);
  const written = disk.entries.at(-1)?.index ?? disk.boundary.index;
  const unwritten = lastIndex(log) - written;
  return `${id} ${role} term=${currentTerm} vote=${votedFor ?? "-"} commit=${commitIndex} log=${terms.join(",")}${unwritten > 0 ? ` unwritten=${unwritten}` : ""}`;
}
