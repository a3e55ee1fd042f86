/** Runs the cases that all client libraries share. test/conformance/rules/README.md defines their fields. */
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, it } from "vitest";
import { endpointUrls, localEndpoints } from "../../../src/api/endpoints.ts";
import { decodeUtf8 } from "../../../src/base/utf8.ts";
import { CallQueue, type QueuedCall } from "../../../src/clients/typescript/acquire/call-queue.ts";
import { holdPolicyOf } from "../../../src/clients/typescript/acquire/hold-policy.ts";
import { assign, placeKeys } from "../../../src/clients/typescript/assignment.ts";
import { hasTermFailed } from "../../../src/clients/typescript/elections.ts";
import { startSenderOf } from "../../../src/clients/typescript/jobs/job-run.ts";
import { jobDeliveryOf, jobOutcomeOf } from "../../../src/clients/typescript/jobs/outcome.ts";
import { createClaims } from "../../../src/clients/typescript/protocol/claims.ts";
import type { OutcomeReport } from "../../../src/clients/typescript/protocol/outcome-reports.ts";
import { type AddressState, AddressTable } from "../../../src/clients/typescript/routing/address-table.ts";
import { type Backoff, backoffMs } from "../../../src/clients/typescript/routing/backoff.ts";
import { hasMajority } from "../../../src/clients/typescript/routing/cluster-id-check.ts";
import {
  type HedgeFailure,
  hedgeMs,
  nextHedge,
  retryMs,
} from "../../../src/clients/typescript/routing/hedges.ts";
import { RequestFailures } from "../../../src/clients/typescript/routing/request-failures.ts";
import { createRequests, defaultTimeoutMs } from "../../../src/clients/typescript/routing/requests.ts";
import {
  mayResend,
  openTriesMax,
  type ResendFacts,
  resendAfterMs,
} from "../../../src/clients/typescript/routing/resends.ts";
import { redirectsMax } from "../../../src/clients/typescript/routing/send-loop.ts";
import { Survey } from "../../../src/clients/typescript/routing/survey.ts";
import type { ApiRequest } from "../../../src/clients/typescript/routing/try.ts";
import {
  type AcknowledgmentFacts,
  nextSeen,
} from "../../../src/clients/typescript/session/acknowledgment.ts";
import { explainLapse, type Lapse } from "../../../src/clients/typescript/session/lapse.ts";
import {
  beginLease,
  claimStatusOf,
  isOver,
  type Lease,
  type LeaseGrant,
  stepLease,
} from "../../../src/clients/typescript/session/lease.ts";
import { nextOpeningStep } from "../../../src/clients/typescript/session/opening.ts";
import { extractCertificates } from "../../../src/clients/typescript/transport/certificates.ts";
import {
  classify,
  isNoRoute,
  needsToken,
  otherClusterCode,
  type TryResult,
} from "../../../src/clients/typescript/transport/classify.ts";
import {
  advanceElapsed,
  beginElapsed,
  type ClockSample,
} from "../../../src/clients/typescript/transport/elapsed.ts";
import { machineHost } from "../../../src/clients/typescript/transport/host.ts";
import { keyLockOf, workersLockOf } from "../../../src/clients/typescript/values/divide-names.ts";
import { NotRecordedError } from "../../../src/clients/typescript/values/errors.ts";
import { nameOf } from "../../../src/clients/typescript/values/name-of.ts";
import { root } from "../../support/root.ts";

interface Case {
  readonly name: string;
  /** Each rule declares the type. */
  readonly given: never;
  readonly expect: object;
}

interface GivenResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: object;
  readonly text?: string;
  readonly clusterId?: string;
  readonly hasPrefix?: boolean;
}

interface GivenGrant extends Pick<LeaseGrant, "leaseMs" | "renewAfterMs" | "revokes"> {
  readonly sentAtMs: number;
  readonly receivedAtMs: number;
}

interface GivenEnds extends Pick<AcknowledgmentFacts, "seen" | "revision" | "ended"> {
  readonly inUse: readonly string[];
  readonly isNamedHolder?: boolean;
}

interface GivenOpening {
  readonly status: number;
  readonly body: Record<string, unknown>;
  readonly elapsedMs: number;
  readonly isResent?: boolean;
  readonly isReplaced?: boolean;
  readonly isNamedHolder?: boolean;
}

interface QueueStep {
  do: "add" | "next" | "fill" | "free" | "response" | "overload" | "give-up";
  id: string;
  atMs: number;
  times?: number;
  deadlineMs?: number;
  tookMs: number;
}

interface TableStep {
  do: "call" | "keepalive" | "grow" | "connect" | "resize" | AddressState;
  address: string;
  nowMs: number;
  tried?: string[];
  pending?: string[];
  isQuiet?: boolean;
  keepAliveNodes?: number;
  term?: number;
  leader?: string;
}

interface GivenWork {
  readonly work: string;
  readonly loss?: string;
  readonly isAskedToStop?: boolean;
}

const [origin, claimId] = ["http://n1", "c"];

const rules: Readonly<Record<string, (given: never) => object>> = {
  "responses/classify"(given: GivenResponse) {
    const result = classified(given);
    const base = given.hasPrefix === true ? `${origin}/prefix` : origin;
    return {
      verdict: isNoRoute(base, result) ? "not-node" : verdictOf(result),
      needsToken: needsToken(result),
    };
  },

  "retries/backoff": (given: Backoff) => ({ pauseMs: backoffMs(given) }),
  "retries/permanent"(given: GivenResponse) {
    const [result, failures] = [classified(given), new RequestFailures()];
    if (result.kind !== "failure") return result;
    failures.add(origin, result.failure, { isCutShort: false, hasResponded: false });
    return { isPermanent: failures.haveAllFailedPermanently([origin]) };
  },
  "retries/limits": () => ({ timeoutMs: defaultTimeoutMs, redirectsMax }),

  "resends/request": (given: ResendFacts) => ({ mayResend: mayResend(given) }),
  "resends/quiet"(given: {
    responses: {
      result: string;
      ms: number;
      atMs: number;
      isBackground?: boolean;
      spansElection?: boolean;
    }[];
  }) {
    const table = new AddressTable([]);
    for (const { result, ms, atMs, isBackground = false, spansElection = false } of given.responses) {
      table.recordLatency(ms, result === "final", atMs);
      if (result !== "retryable") table.recordLoad(result === "final", isBackground, spansElection, atMs);
    }
    return { wasQuiet: table.wasQuiet };
  },
  "resends/rotation"({ isShared = false, atMs }: { isShared?: boolean; atMs: (number | null)[] }) {
    const table = new AddressTable([origin]);
    const address = Object.assign(table.at(origin), { isShared });
    return {
      rotates: atMs.flatMap((ms) =>
        ms === null ? (table.recordSuccess(address, 1) ?? []) : address.mayRotate(ms),
      ),
    };
  },
  "names/encode": ({ text }: { text: string }) => ({ name: nameOf(text) }),

  "resends/limits": () => ({ resendAfterMs, openTriesMax }),

  "divide/locks": ({ name, key }: { name: string; key: string }) => ({
    workersLock: workersLockOf(name),
    keyLock: keyLockOf(name, key),
  }),
  "divide/assign"({ workers, keys }: { workers: number[]; keys: string[] }) {
    const placed = placeKeys(new Set(keys));
    const assignment = assign(new Set(workers), placed);
    return { workers: keys.map((key) => assignment[placed.findIndex((each) => each.key === key)]) };
  },

  "call-queue/queue"({ steps }: { steps: QueueStep[] }) {
    const queue = new CallQueue<QueuedCall & { id: string }>();
    const calls = new Map<string, QueuedCall & { id: string }>();
    const chosen: (string | null)[] = [];
    for (const { id, atMs, deadlineMs = Infinity, times = 1, ...step } of steps) {
      const call = calls.get(id) ?? {
        id,
        deadlineMs,
        isLate: false,
        queuedAtMs: 0,
        placedAtMs: 0,
        responsesBefore: 0,
      };
      calls.set(id, call);
      const actions = {
        add: () => queue.add(call, atMs),
        next() {
          const next = queue.next(atMs);
          chosen.push(next === undefined ? null : `${next.id}${next.isLate ? " is late" : ""}`);
        },
        fill: () => queue.maybeTake(call, atMs),
        overload: () => queue.recordOverload(),
        free: () => queue.free(),
        response: () => queue.recordResponse(step.tookMs),
        "give-up": () => queue.recordGiveUp(call, atMs),
      };
      for (let i = 0; i < times; i++) actions[step.do]();
    }
    return { chosen };
  },

  "addresses/endpoints": ({
    endpoints = localEndpoints,
    isSecured = false,
  }: {
    endpoints?: readonly string[];
    isSecured?: boolean;
  }) => ({
    urls: endpointUrls(endpoints, isSecured),
  }),
  "addresses/table"(given: { configured: string[]; discovered?: string[]; steps: TableStep[] }) {
    const [table, chosen, closed] = [new AddressTable(given.configured), [] as unknown[], [] as string[]];
    const all = (urls: string[] = []) => urls.map((url) => table.at(url));
    for (const each of [...table.all, ...all(given.discovered)]) each.node = each.url[0];
    for (const { do: action, nowMs, ...step } of given.steps)
      if (action === "call" || action === "keepalive")
        chosen.push(table.pick(action === "keepalive", all(step.tried), all(step.pending)).url);
      else if (action === "grow" || action === "connect") {
        table.recordLatency(action === "grow" && !step.isQuiet ? 2_000 : 0, true, nowMs);
        const mayOpen = action === "connect" || table.mayGrow(table.size, nowMs, () => 1);
        chosen.push(table.nextToOpen(nowMs, action === "connect", () => mayOpen)?.url ?? null);
      } else if (action === "resize") closed.push(...table.resize(step.keepAliveNodes).map(({ url }) => url));
      else if (action === "up") {
        table.at(step.address).isTrusted = true;
        table.recordSuccess(table.at(step.address), step.term ?? 0, step.leader);
      } else table.at(step.address).recordFailure(action, nowMs);
    return { chosen, closed };
  },

  "keepalives/pause": (given: { leftMs: number }) => ({ pauseMs: hedgeMs(given.leftMs) }),
  "keepalives/hedges": (given: { pendingMs: number[]; silentMs?: number }) =>
    nextHedge(given.pendingMs, given.silentMs),
  "keepalives/retry": (given: HedgeFailure) => ({ pauseMs: retryMs(given) }),
  "keepalives/lapse": (given: Lapse) => ({ text: explainLapse(given) }),

  "leases/lease"({ grants, nowMs }: { grants: [GivenGrant, ...GivenGrant[]]; nowMs: number }) {
    const lease = stepLease(leaseAfter(...grants), { kind: "checked", nowMs });
    return { validUntilMs: lease.validUntilMs, renewAtMs: lease.renewAtMs, isValid: !isOver(lease) };
  },
  "leases/revoke"(given: { revokes: { sentAtMs: number; leftMs: number }[] }) {
    const opened = { sentAtMs: 0, receivedAtMs: 0, leaseMs: Infinity, renewAfterMs: 0 };
    const renewals = given.revokes.map(({ sentAtMs, leftMs }) => ({
      ...opened,
      sentAtMs,
      receivedAtMs: sentAtMs + 1,
      revokes: [{ claimId, leftMs, reason: "" }],
    }));
    const status = claimStatusOf(leaseAfter(opened, ...renewals), claimId);
    return { untilMs: status.kind === "held" ? status.untilMs : status.knownUntilMs };
  },
  "leases/clock": (given: { samples: ClockSample[] }) => ({
    elapsedMs: given.samples.reduce(advanceElapsed, beginElapsed({ monotonicMs: 0, wallMs: 0 })).elapsedMs,
  }),

  "acknowledgments/seen": ({ inUse, isNamedHolder = false, ...given }: GivenEnds) => ({
    seen: nextSeen({ ...given, inUse: new Set(inUse), isShared: isNamedHolder }),
  }),

  "sessions/opening"({ status, body, elapsedMs, ...flags }: GivenOpening) {
    const { isResent = false, isReplaced = false, isNamedHolder: hasFixedId = false } = flags;
    const response = { status, body, text: JSON.stringify(body) };
    return { action: nextOpeningStep(response, { elapsedMs, isResent, isReplaced, hasFixedId }).kind };
  },

  "clusters/adoption"(given: { clusterId?: string; endpoints: { clusterId: string; times: number }[][] }) {
    const survey = new Survey(given.clusterId);
    for (const [index, reports] of given.endpoints.entries()) {
      const ids = reports.flatMap(({ clusterId, times }) => Array.from({ length: times }, () => clusterId));
      for (const id of ids) if (!survey.record(String(index), id)) break;
    }
    return { adopts: survey.successor ?? null };
  },
  "clusters/majority": ({ endpoints, silent }: Record<"endpoints" | "silent", string[]>) => ({
    hasMajority: hasMajority(endpoints, silent),
  }),
  async "clusters/mixed"({ clusterIds }: { clusterIds: (string | null)[] }) {
    const endpoints = clusterIds.map((_, index) => `http://n${index}`);
    const exchange = async (url: string) => {
      const clusterId = clusterIds[endpoints.indexOf(new URL(url).origin)];
      if (clusterId === null) throw new Error("connection refused");
      return { status: 200, headers: { "holdfast-node": "n" }, text: JSON.stringify({ clusterId }) };
    };
    const requests = createRequests({ endpoints, timeoutMs: 1_000, host: { ...machineHost, exchange } });
    await requests.checkCluster().catch(() => undefined);
    return { isMixed: requests.mismatch?.failure.code === "two-clusters" };
  },

  "outcomes/work"({ work, loss }: GivenWork) {
    const error = { threw: new Error(work), "not-recorded": new NotRecordedError("a", new Error(work)) }[
      work
    ];
    return jobOutcomeOf({
      once: work === "returned" || work === "threw" ? undefined : { isSkipped: work === "skipped" },
      failure: error && { error },
      loss: loss === undefined ? undefined : { reason: loss },
    });
  },
  "outcomes/term": ({ work, loss, isAskedToStop = false }: GivenWork) => ({
    reportsFailure: hasTermFailed({ hasThrown: work === "threw", isHeld: loss === undefined, isAskedToStop }),
  }),

  "reports/delivery"(given: OutcomeReport & { isNamedHolder?: boolean; isMonitored?: boolean }) {
    const { isNamedHolder = false, isMonitored = false } = given;
    const policy = holdPolicyOf({
      session: isNamedHolder ? "named" : "own",
      scope: isNamedHolder ? "named-holder" : "caller",
      isReused: false,
    });
    return { via: jobDeliveryOf(given, policy, { loss: undefined, isMonitored }) };
  },
  async "reports/timeouts"({ timeoutMs }: { timeoutMs: number }) {
    const sent: ApiRequest[] = [];
    const request = async (each: ApiRequest) => {
      sent.push(each);
      return { status: 200, body: {}, text: "{}" };
    };
    const claims = createClaims({ requests: { request }, host: machineHost, timeoutMs });
    await startSenderOf(claims)({ method: "POST", path: `/v1/claims/${claimId}:start-attempt` });
    await claims.report({ sessionId: "s", claimId }, { outcome: "failed" });
    return { startJobMs: sent[0]?.timeoutMs, reportMs: sent[1]?.timeoutMs };
  },

  "files/decode": ({ base64 }: { base64: string }) => ({
    text: decodeUtf8(Buffer.from(base64, "base64")) ?? null,
  }),

  "certificates/extract": ({ text }: { text: string }) => ({ certificates: extractCertificates(text) }),
};

function classified({
  status,
  headers,
  body,
  text = JSON.stringify(body),
  clusterId,
}: GivenResponse): TryResult {
  return classify(origin, { status, headers, text }, clusterId);
}

function verdictOf(result: TryResult): string {
  if (result.kind !== "failure") return result.kind === "response" ? "final" : "redirect";
  if (result.failure.code === otherClusterCode) return "other-cluster";
  return result.node === undefined ? "not-node" : "retryable";
}

function leaseAfter(opened: GivenGrant, ...renewals: readonly GivenGrant[]): Lease {
  const grantOf = (given: GivenGrant): LeaseGrant => ({ ...given, ttlMs: Infinity, revision: 0, ended: [] });
  let lease = beginLease({ grant: grantOf(opened), sentAtMs: opened.sentAtMs, nowMs: opened.receivedAtMs });
  for (const renewal of renewals) {
    lease = stepLease(lease, { kind: "sent", nowMs: renewal.sentAtMs });
    lease = stepLease(lease, { kind: "responded", nowMs: renewal.receivedAtMs, grant: grantOf(renewal) });
  }
  return lease;
}

const folder = join(root, "test/conformance/rules");
const casesByRule = readdirSync(folder)
  .filter((file) => file.endsWith(".json"))
  .flatMap((file) => {
    const parsed = JSON.parse(readFileSync(join(folder, file), "utf8")) as Record<string, readonly Case[]>;
    return Object.entries(parsed).map(
      ([rule, cases]) => [`${basename(file, ".json")}/${rule}`, cases] as const,
    );
  });

it("the TypeScript client runs every rule", () => {
  expect(Object.keys(rules).sort()).toEqual(casesByRule.map(([rule]) => rule).sort());
});

describe.each(casesByRule)("%s:", (rule, cases) => {
  it.each(cases.map((each) => [each.name, each] as const))("%s", async (_, each) => {
    expect(await rules[rule]?.(each.given)).toEqual(each.expect);
  });
});
