/**
 * Decides whether this node can stop without taking the quorum with it (`GET /stopz`). The voters come from the
 * log, because a cluster file may be outdated. The result reserves nothing: two nodes may both be told to stop.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseAddress } from "../base/host-port.ts";
import { memberName } from "../base/identity.ts";
import type { Logger } from "../base/logger.ts";
import { isQuorum, isVoter, replicasOf } from "../core/raft/configuration.ts";
import type { Configuration, MemberId } from "../core/raft/types.ts";
import type { NodeStatus } from "./node/contract.ts";
import { RateLimit } from "./node/rate-limit.ts";
import { probe } from "./readiness-probe.ts";

export interface StopCheckDeps {
  readonly self: MemberId;
  readonly configuration: () => Configuration;
  readonly status: () => Pick<NodeStatus, "members" | "isRemoved">;
  readonly urlOf: (member: MemberId) => string | undefined;
  readonly log: Logger;
}

/** Callers need no access token, so rounds of probes start at least this far apart. */
const roundIntervalMs = 500;
const logIntervalMs = 30_000;

export class StopCheck {
  readonly #deps: StopCheckDeps;
  readonly #logLimit = new RateLimit(1, logIntervalMs);
  /** Callers share a round only until it starts, because an earlier probe may have reached a node that has since stopped. */
  #nextRound: Promise<readonly string[]> | undefined;
  #nextRoundAtMs = 0;

  constructor(deps: StopCheckDeps) {
    this.#deps = deps;
  }

  /** Returns the reasons to keep running. The list is empty if the node can stop. */
  reasons(): Promise<readonly string[]> {
    this.#nextRound ??= sleep(Math.max(0, this.#nextRoundAtMs - performance.now())).then(() => {
      this.#nextRound = undefined;
      this.#nextRoundAtMs = performance.now() + roundIntervalMs;
      return this.#check();
    });
    return this.#nextRound;
  }

  async #check(): Promise<readonly string[]> {
    const { self, status, log } = this.#deps;
    const configuration = this.#deps.configuration();
    if (status().isRemoved === true || !isVoter(configuration, self)) return [];
    const others = replicasOf(configuration).filter((one) => one !== self && isVoter(configuration, one));
    // With fewer than three voters, no wait would help.
    if (!isQuorum(configuration, (voter) => others.includes(voter))) return [];
    const results = await Promise.all(others.map((voter) => this.#isReady(voter)));
    const ready = others.filter((_, index) => results[index]);
    if (isQuorum(configuration, (voter) => ready.includes(voter))) return [];
    const unready = others.filter((voter) => !ready.includes(voter)).map(memberName);
    const text = `the quorum needs this node, because these voters are not ready: ${unready.join(", ")}`;
    if (this.#logLimit.take(performance.now()) !== undefined) log("warn", "stop-waiting", { unready, text });
    return [text];
  }

  /**
   * Neither check is enough by itself. A connected voter may still be loading its state, and a ready node at a
   * voter's address may be its replacement, which has no vote yet.
   */
  async #isReady(voter: MemberId): Promise<boolean> {
    const { status, urlOf } = this.#deps;
    if (!status().members.some(({ member, state }) => member === voter && state === "up")) return false;
    const http = parseAddress(urlOf(voter)?.replace(/^https?:\/\//, "") ?? "");
    return http !== undefined && (await probe({ id: memberName(voter), http })) === "ready";
  }
}
