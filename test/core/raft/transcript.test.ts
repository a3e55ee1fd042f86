/**
 * Transcripts are scenario scripts with their recorded output, so behavior changes can be reviewed as diffs.
 * `UPDATE=1 npx vitest run test/core/raft/transcript.test.ts` records them again.
 *
 *    group 3            create members n1 to n3 with empty logs. Options:
 *                         `n1=1,1,2@4`  n1 starts in term 4 with entries of terms 1, 1 and 2
 *                         `joiners=1`   add n4, which is not in any configuration
 *                         `inflight=1`  allow one in-flight append per follower
 *                         `suspects=1`  suspect a silent leader before the election timeout
 *    campaign n1        fire n1's election timer
 *    tick n1 3          tick n1 three times
 *    run 5              tick all members five times, settling after each tick
 *    settle             send, write and deliver until the group is idle, without advancing time
 *    output n1          send n1's messages and start its next write
 *    write n1           complete n1's write
 *    slow n1, fast n1   make n1's writes wait for `write n1`, or complete automatically again
 *    deliver n1>n2      deliver the messages from n1 to n2
 *    drop n1>n2         drop the messages from n1 to n2
 *    repeat n1>n2       deliver the last delivered messages from n1 to n2 again
 *    cut n1>n2 n2>n1    drop all messages on these links until `heal`
 *    restart n1         crash n1 and restart it from its disk
 *    propose n1 a       propose the command `a` on n1
 *    read n1 7          request a linearizable read with ID 7 on n1
 *    transfer n1 n2     transfer leadership from n1 to n2
 *    change n1 n1,n2    request on n1 that the voters become n1 and n2
 *    lost n2 n1         report to n2 that n1's process has exited
 *    snapshot n1 4      report a durable snapshot of n1 up to entry 4
 *    fetched n1         report that the snapshot offered to n1 is durable there
 *    state              print one line per member; `log` lists the terms of the entries on its disk
 *
 * A transcript that begins with `explore` is a trace printed by
 * `npm run explore -- --transcript --fault "..."`.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import type { Message, TraceEvent } from "../../../src/core/raft/types.ts";
import { Replay } from "../../tools/explore/replay.ts";
import { Group } from "./group.ts";

const folder = new URL("testdata/", import.meta.url);

function describeMessage(message: Message): string {
  switch (message.kind) {
    case "pre-vote":
      return `pre-vote next=${message.nextTerm} last=${message.lastLogTerm}/${message.lastLogIndex}`;
    case "pre-vote-response":
      return `pre-vote-response term=${message.term} next=${message.nextTerm} granted=${message.granted}`;
    case "vote":
      return `vote term=${message.term} last=${message.lastLogTerm}/${message.lastLogIndex}${message.transfer ? " transfer" : ""}`;
    case "vote-response":
      return `vote-response term=${message.term} granted=${message.granted}`;
    case "append": {
      const entries = message.entries.map((entry) => `${entry.term}/${entry.index}`).join(" ");
      return `append term=${message.term} prev=${message.prevLogTerm}/${message.prevLogIndex} commit=${message.leaderCommit} [${entries}]`;
    }
    case "append-response":
      return message.result.kind === "matched"
        ? `append-response term=${message.term} matched=${message.result.matchIndex}`
        : `append-response term=${message.term} mismatch=${message.result.prevLogIndex} hint=${message.result.hintTerm}/${message.result.hintIndex}`;
    case "snapshot-offer":
      return `snapshot-offer term=${message.term} last=${message.last.term}/${message.last.index}`;
    case "heartbeat":
      return `heartbeat term=${message.term} commit=${message.leaderCommit} round=${message.echo.round}`;
    case "heartbeat-response":
      return `heartbeat-response term=${message.term} round=${message.echo.round}`;
    case "term-over":
      return `term-over term=${message.term}`;
    case "timeout-now":
      return `timeout-now term=${message.term}`;
  }
}

function describeEvent(event: TraceEvent): string {
  const { kind, ...fields } = event;
  return `${kind} ${Object.entries(fields)
    .map(([name, value]) => `${name}=${String(value)}`)
    .join(" ")}`;
}

class Player {
  #group = new Group({ size: 1 });
  readonly #shown = new Map<string, number>();
  /** The most recently delivered messages on each link. */
  readonly #delivered = new Map<string, ReturnType<Group["take"]>>();

  play(line: string): string {
    const [verb, ...args] = line.split(" ") as [string, ...string[]];
    const out: string[] = [];
    this.#perform(verb, args, out);
    this.#showTraces(out);
    return out.join("\n");
  }

  #perform(verb: string, args: readonly string[], out: string[]): void {
    const [first = "", second = ""] = args;
    const group = this.#group;
    switch (verb) {
      case "group":
        this.#group = createGroup(args);
        this.#shown.clear();
        return;
      case "campaign":
        return group.campaign(first);
      case "tick":
        return group.tick(first, Number(second || 1));
      case "run":
        return group.run(Number(first));
      case "propose":
        out.push(JSON.stringify(group.propose(first, second)));
        return;
      case "read":
        out.push(`registered ${group.raft(first).readIndex(Number(second))}`);
        return;
      case "transfer":
        out.push(JSON.stringify(group.raft(first).transferLeadership(second)));
        return;
      case "lost":
        return group.raft(first).leaderLost(second);
      case "output":
        return this.#output(first, out);
      case "write": {
        const before = group.wire.length;
        group.finishWrite(first);
        for (const { from, to, message } of group.wire.slice(before))
          out.push(`${from}>${to} ${describeMessage(message)}`);
        return;
      }
      case "settle":
        return group.settle();
      case "deliver":
      case "drop": {
        const taken = group.take(({ from, to }) => `${from}>${to}` === first);
        out.push(`${taken.length} ${verb === "drop" ? "dropped" : "delivered"}`);
        if (verb === "drop") return;
        this.#delivered.set(first, taken);
        for (const packet of taken) group.deliver(packet);
        return;
      }
      case "repeat":
        for (const packet of this.#delivered.get(first) ?? []) group.deliver(packet);
        return;
      case "change": {
        const raft = group.raft(first);
        const { index } = raft.status().configuration;
        out.push(JSON.stringify(raft.changeMembers(second.split(","), index)));
        return;
      }
      case "cut":
        for (const link of args) group.cuts.add(link);
        return;
      case "heal":
        return group.heal();
      case "slow":
        group.slowDisks.add(first);
        return;
      case "fast":
        group.slowDisks.delete(first);
        return;
      case "snapshot":
        return group.takeSnapshot(first, Number(second));
      case "fetched":
        return group.finishFetch(first);
      case "restart":
        this.#shown.set(first, 0);
        group.at(first).trace = [];
        return group.at(first).restart();
      case "state":
        for (const [id, member] of group.members) out.push(this.#state(id, member.reads.length));
        return;
      default:
        throw new Error(`unknown command ${verb}`);
    }
  }

  #output(id: string, out: string[]): void {
    const output = this.#group.drain(id);
    for (const { to, message } of output.send) out.push(`${id}>${to} ${describeMessage(message)}`);
    if (output.write !== undefined) {
      const { hardState, truncateFrom, entries, snapshot, thenSend } = output.write;
      const parts = [
        hardState === undefined ? "" : ` term=${hardState.currentTerm} vote=${hardState.votedFor ?? "-"}`,
        truncateFrom === undefined ? "" : ` truncate=${truncateFrom}`,
        entries.length === 0 ? "" : ` [${entries.map((entry) => `${entry.term}/${entry.index}`).join(" ")}]`,
        snapshot === undefined
          ? ""
          : ` ${snapshot.isInstalled ? "in place of all: " : ""}log from ${snapshot.boundary.index + 1}, snapshot ${snapshot.last.index}`,
      ];
      out.push(`${id} writes${parts.join("")}`);
      for (const { to, message } of thenSend) out.push(`  then ${id}>${to} ${describeMessage(message)}`);
    }
    if (output.committed.length > 0)
      out.push(`${id} commits ${output.committed.map((entry) => entry.index).join(" ")}`);
    for (const { readId, index } of output.reads) out.push(`${id} confirms read ${readId} at ${index}`);
    for (const readId of output.readsDropped) out.push(`${id} drops read ${readId}`);
    if (output.fetch !== undefined)
      out.push(`${id} fetches ${output.fetch.last.index} of ${output.fetch.from}`);
    if (output.install !== undefined) out.push(`${id} installs ${output.install.index}`);
    if (output.probe !== undefined) out.push(`${id} probes ${output.probe}`);
  }

  #state(id: string, reads: number): string {
    const { role, currentTerm, leader, commitIndex, durableIndex } = this.#group.raft(id).status();
    const { boundary } = this.#group.at(id);
    const log = `${boundary.index > 0 ? `(${boundary.term}/${boundary.index})` : ""}${this.#group.terms(id).join(",")}`;
    return `${id} ${role} term=${currentTerm} leader=${leader ?? "-"} commit=${commitIndex} durable=${durableIndex} reads=${reads} log=${log}`;
  }

  #showTraces(out: string[]): void {
    for (const [id, member] of this.#group.members) {
      const shown = this.#shown.get(id) ?? 0;
      for (const event of member.trace.slice(shown)) out.push(`${id} ${describeEvent(event)}`);
      this.#shown.set(id, member.trace.length);
    }
  }
}

function createGroup(args: readonly string[]): Group {
  const start: Record<string, { log: readonly number[]; term: number }> = {};
  const options = { inflight: 64, joiners: 0, suspects: 0 };
  for (const arg of args.slice(1)) {
    const [name = "", value = ""] = arg.split("=");
    if (name in options) {
      Object.assign(options, { [name]: Number(value) });
      continue;
    }
    const [terms = "", term = "0"] = value.split("@");
    start[name] = { log: terms === "" ? [] : terms.split(",").map(Number), term: Number(term) };
  }
  const { inflight, joiners, suspects } = options;
  const config = { inflightMessagesMax: inflight, suspectsEarly: suspects === 1 };
  return new Group({ size: Number(args[0]), joiners, start, config });
}

/** Replays a transcript. Every line that is not blank, a comment or indented output is a command. */
function replay(text: string): string {
  const player = /^explore /m.test(text) ? new Replay() : new Player();
  const lines: string[] = [];
  for (const line of text.split("\n")) {
    if (line.startsWith("  ")) continue;
    lines.push(line);
    if (line === "" || line.startsWith("#")) continue;
    const output = player.play(line);
    if (output !== "") lines.push(...output.split("\n").map((shown) => `  ${shown}`));
  }
  return lines.join("\n");
}

const names = readdirSync(folder).filter((name) => name.endsWith(".txt"));

it("the recorded Raft transcripts are found", () => {
  expect(names.length).toBeGreaterThanOrEqual(9);
});

for (const name of names) {
  it(`the transcript ${name} replays as recorded`, () => {
    const file = new URL(name, folder);
    const recorded = readFileSync(file, "utf8");
    const played = replay(recorded);

    if (process.env["UPDATE"] === "1") writeFileSync(file, played);
    else expect(played).toBe(recorded);
  });
}
