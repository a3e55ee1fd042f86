/** The incidents for `advice.ts`. A seed varies their sizes, and the order in which culprits and bystanders arrive. */
import { expect } from "vitest";
import type { ClaimView, LockView, SemaphoreView } from "../../src/api/types.ts";
import { present } from "../../src/base/assert.ts";
import { memberName } from "../../src/base/identity.ts";
import { fetchExplanation } from "../../src/cli/commands/why.ts";
import { createHttpClient } from "../../src/cli/http-client.ts";
import { type TestMember, urlOf } from "../../src/testing/member.ts";
import { runToEnd } from "../support/virtual/run.ts";
import type { Incident, Truth } from "./advice.ts";
import { causeIncidents } from "./incidents.ts";
import { execute } from "./operator.ts";
import { open, type PlainClient, type PlainClientOptions, tryOpen, type Wanted } from "./plain-client.ts";
import type { Site } from "./site.ts";

type Random = Parameters<Incident["cause"]>[1];

/** Long enough for a wait to need attention. */
const longMs = 65_000;
/** Keeps a dead client's lease from expiring by itself during a test. */
const dead = { isDead: true, ttlMs: 480_000 } as const;
const silentMs = dead.ttlMs / 2 + 1_000;

const permits = (semaphore: string, count: number) => ({ semaphore, permits: count });
const shared = (lock: string) => ({ lock, mode: "shared" });

async function claim(site: Site, label: string, wanted: readonly Wanted[], options?: PlainClientOptions) {
  const client = await open(site, label, options);
  return { ...client, claim: present(await client.acquire(wanted), `the claim of ${label}`) };
}

async function inAnyOrder(random: Random, ...steps: readonly (() => Promise<unknown>)[]): Promise<void> {
  const rest = [...steps];
  while (rest.length > 0) await rest.splice(random.between(0, rest.length - 1), 1)[0]?.();
}

async function repeat(count: number, step: (i: number) => Promise<unknown>): Promise<void> {
  for (let i = 0; i < count; i++) await step(i);
}

/** A wait's size is 0 once it is granted, and otherwise grows with the culprits' holds. */
function waitOf(site: Site, { claim: { claimId } }: { readonly claim: ClaimView }): Truth["size"] {
  return async () => {
    const { state } = await site.request<ClaimView>("GET", `/v1/claims/${claimId}?pollMs=0`);
    if (state === "held") return 0;
    const { held } = await site.request<{ held: readonly (LockView | SemaphoreView)[] }>("GET", "/v1/oldest");
    return (
      1 + held.flatMap(({ holders }) => holders.filter(({ label }) => label.startsWith("culprit"))).length
    );
  };
}

const connect = (site: Site) =>
  createHttpClient({ endpoints: site.endpoints, timeoutMs: 10_000, host: site.hostWithAccessTo("*") });

const setCapacity = (site: Site, name: string, capacity: number) =>
  site.request("PUT", `/v1/semaphores/${name}`, { capacity });

export const waitIncidents: Readonly<Record<string, Incident>> = {
  "dead holder of most permits": {
    async cause(site, random) {
      const lost = random.between(2, 5);
      await setCapacity(site, "gpu", lost + 1);
      await claim(site, "trainer", [permits("gpu", 1)]);
      await claim(site, "culprit", [permits("gpu", lost)], dead);
      const waiter = await claim(site, "waiter", [permits("gpu", random.between(2, lost))]);
      await site.advance(silentMs);
      return { size: waitOf(site, waiter), mentions: ["culprit", "trainer"] };
    },
  },
  "several dead holders of permits": {
    async cause(site, random) {
      await setCapacity(site, "gpu", 6);
      await inAnyOrder(
        random,
        () => claim(site, "trainer", [permits("gpu", 1)]),
        () => claim(site, "unneeded", [permits("gpu", 1)], dead),
        ...["culprit-a", "culprit-b"].map((label) => () => claim(site, label, [permits("gpu", 2)], dead)),
      );
      const waiter = await claim(site, "waiter", [permits("gpu", random.between(3, 4))]);
      await site.advance(silentMs);
      return { size: waitOf(site, waiter), mentions: ["culprit-a", "culprit-b", "trainer", "unneeded"] };
    },
  },
  "ordinary contention for a semaphore": {
    async cause(site, random) {
      const holders: PlainClient[] = [];
      const capacity = random.between(2, 8);
      await setCapacity(site, "gpu", capacity);
      await repeat(capacity, async (i) =>
        holders.push(await claim(site, `worker-${i}`, [permits("gpu", 1)])),
      );
      const waiter = await claim(site, "waiter", [permits("gpu", 1)]);
      await site.advance(longMs);
      return {
        size: waitOf(site, waiter),
        mentions: [],
        names: ["gpu"],
        repair: async () => holders.at(-1)?.close(),
      };
    },
  },
  "dead reader of a shared lock": {
    async cause(site, random) {
      const reader = await claim(site, "reader", [shared("db")]);
      const count = random.between(1, 3);
      await repeat(count, (i) => claim(site, `culprit-${i}`, [shared("db")], dead));
      const waiter = await claim(site, "writer", ["db"]);
      await site.advance(silentMs);
      return {
        size: waitOf(site, waiter),
        mentions: ["reader", `culprit-${count - 1}`],
        repair: reader.close,
      };
    },
  },
  "multi-lock wait beside free permits": {
    async cause(site, random) {
      await setCapacity(site, "db", random.between(3, 20));
      await inAnyOrder(
        random,
        () => claim(site, "report", [permits("db", 1)]),
        () => claim(site, "culprit", ["schema"]),
      );
      const waiter = await claim(site, "waiter", ["schema", permits("db", 1)]);
      await claim(site, "next", [permits("db", 1)]);
      await site.advance(longMs);
      return { size: waitOf(site, waiter), mentions: ["culprit", "also needs schema"], names: ["db"] };
    },
  },
  "multi-lock wait beside readers": {
    async cause(site) {
      await claim(site, "reader", [shared("db")]);
      await claim(site, "culprit", ["schema"]);
      const waiter = await claim(site, "waiter", [shared("db"), "schema"]);
      await site.advance(longMs);
      return { size: waitOf(site, waiter), mentions: ["culprit", "also needs schema"], names: ["db"] };
    },
  },
  "chain of waits": {
    async cause(site, random) {
      await claim(site, "culprit", ["db/0"]);
      const length = random.between(1, 3);
      const links: (PlainClient & { readonly claim: ClaimView })[] = [];
      await repeat(length, async (i) => {
        const link = await claim(site, `link-${i}`, [`db/${i + 1}`], { hasOwner: i % 2 === 1 });
        links.push({ ...link, claim: present(await link.acquire([`db/${i}`]), "a link's wait") });
      });
      await claim(site, "waiter", [`db/${length}`]);
      await site.advance(longMs);
      return { size: waitOf(site, present(links[0], "a link")), mentions: ["culprit"], names: ["db/1"] };
    },
  },
  "dead holder that waits": {
    async cause(site, random) {
      const hasOwner = random.chance(0.5);
      // Names decide which hold of a cycle would be revoked.
      const [held, awaited] = random.chance(0.5) ? ["orders", "stock"] : ["stock", "orders"];
      const healthy = await claim(site, "healthy", [awaited], { hasOwner });
      const culprit = await claim(site, "culprit", [held], { ...dead, hasOwner });
      await culprit.acquire([awaited]);
      // The cluster would reject a cycle of claims with owners.
      const waiter = hasOwner
        ? await claim(site, "waiter", [held])
        : { claim: present(await healthy.acquire([held]), "the healthy client's wait") };
      await site.advance(silentMs);
      const isWaiting = async () => (await site.request<LockView>("GET", `/v1/locks/${awaited}`)).queueLength;
      return {
        size: async () => (await isWaiting()) + (await waitOf(site, waiter)()),
        mentions: ["culprit"],
        neverMentions: /revoke one hold|revoke the hold/,
        names: [held, awaited],
        repair: () => site.advance(dead.ttlMs),
      };
    },
  },
  "short waits of two servers' unrelated requests": {
    async cause(site) {
      const [one, two] = [await claim(site, "web-1", ["user/1"]), await claim(site, "web-2", ["user/2"])];
      const waiter = { claim: present(await one.acquire(["user/2"]), "a wait") };
      await two.acquire(["user/1"]);
      const { steps, details } = await site.until(fetchExplanation(connect(site), "user/1"));
      expect(JSON.stringify([steps, details])).not.toContain("deadlock");
      return { size: waitOf(site, waiter), mentions: [], repair: two.close };
    },
  },
  "deadlock without owners": {
    async cause(site, random) {
      const length = random.between(2, 4);
      const holders: PlainClient[] = [];
      await repeat(length, async (i) =>
        holders.push(await claim(site, i === 0 ? "culprit" : `peer-${i}`, [`db/${i}`], { hasOwner: false })),
      );
      const waits: ClaimView[] = [];
      for (const [i, { acquire }] of holders.entries())
        waits.push(present(await acquire([`db/${(i + 1) % length}`]), "a wait"));
      await site.advance(longMs);
      return {
        size: waitOf(site, { claim: present(waits.at(-1), "a wait") }),
        mentions: ["This is a deadlock"],
        names: ["db/0", "db/1"],
      };
    },
  },
  "dead holder after an outage": {
    async cause(site) {
      const holder = await claim(site, "culprit", ["db"], { ttlMs: 600_000 });
      await claim(site, "waiter", ["db"]);
      await site.advance(longMs + 6_000);
      holder.die();
      site.restart(30_000);
      await site.advance(33_000);
      return {
        // The waiter's grant comes only after the rest of the lease.
        size: async () => (await site.lock("db")).holders.length,
        mentions: ["since the current leader"],
        neverMentions: /is alive/,
      };
    },
  },
};

/** The incidents of `holdfast run` for which `why` suggests a command. */
export const runIncidents: Readonly<Record<string, Incident>> = Object.fromEntries(
  ["stuck holder", "never granted job", "missed job", "blocked job", "blocked overdue job"].map((kind) => {
    const cause = async (site: Site): Promise<Truth> => {
      const { name } = present((await causeIncidents(site, [kind], 0))[0], "an incident");
      const size = async () => {
        const [holder] = (await site.lock(name)).holders;
        return Number(
          holder === undefined ? (await site.job(name))?.state === "overdue" : holder.label === "culprit",
        );
      };
      return { size, mentions: ["culprit"] };
    };
    return [kind, { cause }];
  }),
);

/** The holder waits for a lock that the operator may not read. */
export const hiddenChain: Incident = {
  async cause(site) {
    const culprit = await claim(site, "culprit", ["other/db"]);
    const victim = await claim(site, "victim", ["own/db"]);
    const wait = present(await victim.acquire(["other/db"]), "the victim's wait");
    await claim(site, "waiter", ["own/db"]);
    await claim(site, "waiter", ["own/cache", "other/db"]);
    await site.advance(longMs);
    return {
      size: waitOf(site, { claim: wait }),
      scope: "own/",
      names: ["own/cache"],
      mentions: ["waiting for a resource that is not shown", "a resource that you may not read"],
      neverMentions: /other\/db|culprit/,
      repair: culprit.close,
    };
  },
};

/** Adds the tokens `ci` and `billing`, and one of billing's clients, which holds `count` locks. */
async function addBystander(site: Site, count: number, ciLimits?: object): Promise<PlainClient> {
  await site.addToken("ci", ciLimits);
  await site.addToken("billing");
  const client = await open(site, "billing", { token: "billing" });
  await repeat(count, (i) => client.acquire([`billing/${i}`], { owner: undefined }));
  return client;
}

const ci = { token: "ci", hasOwner: false } as const;

/** Repeats a step until the cluster rejects it. */
async function exhaust(step: (i: number) => Promise<unknown>): Promise<void> {
  for (let i = 0; (await step(i)) !== undefined; i++) if (i > 2_000) throw new Error("no limit was reached");
}

async function leakClaims(site: Site, more: object = {}): Promise<PlainClient> {
  const leak = await open(site, "culprit", ci);
  await exhaust((i) => leak.acquire([`ci/${i}`], more));
  return leak;
}

/** The size of an incident that rejects a new client of this token. */
function rejectionOf(site: Site, token: string, more: object = {}): Truth["size"] {
  return async () => {
    const probe = await tryOpen(site, "probe", { token, isDead: true });
    const held = await probe?.acquire(["probe"], more);
    await probe?.close();
    return Number(held === undefined);
  };
}

const unlimited = { sessionsMax: 1_000, claimsMax: 1_000 };

function withBudgets(stateBytes: number, textLength: number): NonNullable<Incident["options"]> {
  const limits = { stateBytes, textLength };
  return { limits, httpOptions: { memoryBudgets: { ...limits, source: "host", totalBytes: 1 << 30 } } };
}

const large = { metadata: { text: "x".repeat(1_000) } };
const monitored = "--overdue-after 1h";

export const quotaIncidents: Readonly<Record<string, Incident>> = {
  sessions: {
    options: { ...withBudgets(1 << 30, 1 << 30), settings: { sessions: 12 } },
    async cause(site, random) {
      const billing = await addBystander(site, 0, unlimited);
      await repeat(random.between(10, 30), (i) => billing.acquire([`billing/${i}`], large));
      await exhaust(async (i) => (await tryOpen(site, "culprit", ci))?.acquire([`ci/${i}`]));
      return { size: rejectionOf(site, "billing"), mentions: ["limit of 12 sessions", "ci (11)"] };
    },
  },
  "sessions of many tokens": {
    options: { ...withBudgets(1 << 30, 1 << 30), settings: { sessions: 9 } },
    async cause(site) {
      await repeat(3, (i) => site.addToken(`team-${i}`));
      await exhaust(async (i) =>
        (await tryOpen(site, "worker", { token: `team-${i % 3}` }))?.acquire([`x/${i}`]),
      );
      return { size: rejectionOf(site, "team-0"), mentions: ["limit of 9 sessions"] };
    },
  },
  claims: {
    options: { ...withBudgets(1 << 30, 1 << 30), settings: { claims: 30, claimsPerSession: 30 } },
    async cause(site, random) {
      await addBystander(site, 0, unlimited);
      await repeat(random.between(5, 7), async (i) =>
        (await open(site, "billing", { token: "billing" })).acquire([`b/${i}`], {
          metadata: { text: "x".repeat(4_000) },
        }),
      );
      await repeat(10, async (i) => claim(site, "culprit", [`first/${i}`], ci));
      await leakClaims(site);
      return { size: rejectionOf(site, "billing"), mentions: ["limit of 30 claims"] };
    },
  },
  "claims in minimum hold times": {
    options: { ...withBudgets(1 << 30, 1 << 30), settings: { claims: 20, claimsPerSession: 20 } },
    async cause(site, random) {
      await addBystander(site, random.between(0, 2), unlimited);
      await claim(site, "mailer", ["ci/other"], ci);
      await (await leakClaims(site, { minHoldMs: 3_600_000 })).close();
      return {
        size: rejectionOf(site, "billing"),
        mentions: ["limit of 20 claims is 100% used", "minimum hold time"],
      };
    },
  },
  sessionsMax: {
    async cause(site, random) {
      await addBystander(site, 20, { sessionsMax: random.between(2, 6) });
      await exhaust(() => tryOpen(site, "culprit", ci));
      return { size: rejectionOf(site, "ci"), mentions: ["sessions of access token ci is 100% used"] };
    },
  },
  claimsMax: {
    async cause(site, random) {
      await addBystander(site, 20, { claimsMax: random.between(2, 10) });
      await leakClaims(site);
      return { size: rejectionOf(site, "ci"), mentions: ["claims of access token ci is 100% used"] };
    },
  },
  claimsPerSession: {
    options: { settings: { claimsPerSession: 10 } },
    async cause(site, random) {
      await addBystander(site, random.between(1, 7));
      await claim(site, "other", ["ci/other"], ci);
      const leak = await leakClaims(site);
      const size = async () =>
        Number(
          (await site.lock("ci/0")).state === "held" && (await leak.acquire(["ci/probe"])) === undefined,
        );
      return { size, mentions: [/10 claims of session \w+ of access token ci/] };
    },
  },
  waitersPerName: {
    options: { settings: { waitersPerName: 5 } },
    async cause(site) {
      await claim(site, "culprit", ["db"]);
      await exhaust(async () => (await open(site, "waiter")).acquire(["db"]));
      const size = async () => {
        const probe = await open(site, "probe");
        const queued = await probe.acquire(["db"]);
        await probe.close();
        return Number(queued === undefined);
      };
      return { size, mentions: ["limit of 5 waiters for db"] };
    },
  },
  semaphores: {
    options: { settings: { semaphores: 4 } },
    async cause(site) {
      await repeat(4, (i) => setCapacity(site, `pool/${i}`, 1));
      // A semaphore that exists only while it is used does not count.
      await claim(site, "worker", [{ ...permits("pool/brief", 1), capacity: 2 }]);
      const size = () =>
        setCapacity(site, "pool/probe", 1).then(
          () => 0,
          () => 1,
        );
      return { size, mentions: ["limit of 4 semaphores is 100% used"] };
    },
  },
  memory: {
    options: withBudgets(150_000, 1 << 30),
    async cause(site, random) {
      await addBystander(site, random.between(1, 5));
      await leakClaims(site, large);
      return { size: rejectionOf(site, "ci", large), mentions: ["The memory budget", "If ci leaks"] };
    },
  },
  metadata: {
    options: withBudgets(1 << 30, 10_000),
    async cause(site) {
      await addBystander(site, 0);
      await repeat(40, async (i) => claim(site, "b", [`billing/${i}`], { token: "billing" }));
      await leakClaims(site, large);
      return { size: rejectionOf(site, "ci", large), mentions: ["labels and metadata", "If ci leaks"] };
    },
  },
  noteBytes: {
    options: { httpOptions: { noteBytesMax: 8_000 } },
    async cause(site) {
      await addBystander(site, 1);
      const writer = await open(site, "writer", ci);
      const write = async (name: string) =>
        writer.post(`claims/${(await writer.acquire([name]))?.claimId}:note`, { note: "x".repeat(300) });
      await exhaust((i) => write(`ci/${i}`));
      let probes = 0;
      return {
        size: async () => Number((await write(`ci/probe-${probes++}`)) === undefined),
        mentions: ["budget for notes of access token ci", "Remove the notes"],
        repair: () => site.request("POST", "/v1/notes:remove", { prefix: "ci/" }),
      };
    },
  },
  jobs: {
    options: { httpOptions: { jobsMax: 3 } },
    async cause(site) {
      await repeat(3, (i) => runToEnd(site, `run job/${i} ${monitored}`));
      const size = async () => {
        await runToEnd(site, `run probe ${monitored}`);
        return Number((await site.job("probe")) === undefined);
      };
      return {
        size,
        mentions: ["limit of 3 monitored jobs", "retired jobs"],
        repair: () => execute(site, "holdfast jobs rm job/0"),
      };
    },
  },
};

/** Creating the tokens takes about a second, so this one runs only once. */
export const fullTokens: Incident = {
  async cause(site) {
    const grants = [{ role: "read", names: "*" }];
    const create = (name: string) => site.request("PUT", `/v1/tokens/${name}`, { grants });
    await repeat(1_000, (i) => create(`t${i}`));
    return {
      size: () =>
        create("probe").then(
          () => 0,
          () => 1,
        ),
      mentions: ["limit of 1,000 access tokens", "Delete the access tokens"],
      repair: () => site.request("DELETE", "/v1/tokens/t0"),
    };
  },
};

function outageOf(site: Site): Truth["size"] {
  return async () => Number((await tryOpen(site, "probe", { isDead: true })) === undefined);
}

function anyOf(random: Random, members: readonly TestMember[]): TestMember {
  return present(members[random.between(0, members.length - 1)], "a member");
}

/** Spares n1, which is the endpoint of `site.request`. */
function stopFollower(site: Site): TestMember {
  const member = present(site.followers.at(-1), "a follower");
  member.kill();
  return member;
}

/** Harms a follower three times. `harm` returns the function that heals it. */
function unstableMember(harm: (site: Site, member: TestMember) => () => void): Incident {
  return {
    async cause(site, random) {
      const member = anyOf(random, site.followers);
      await repeat(3, async () => {
        const heal = harm(site, member);
        await site.advance(random.between(1_000, 3_000));
        heal();
        await site.advance(5_000);
      });
      return {
        size: async () => {
          const { attention } = await site.openPage(site.host, urlOf(site.leader.id), { kind: "overview" });
          return attention?.items.length ?? 1;
        },
        mentions: ["degraded", `lost contact with ${memberName(member.id)} 3 times`],
        repair: () => site.advance(600_000),
      };
    },
  };
}

export const memberIncidents: Readonly<Record<string, Incident>> = {
  "member between crashes": unstableMember((_, member) => {
    member.kill();
    return () => member.start();
  }),
  "member between stalls": unstableMember((_, member) => {
    const { receive } = member;
    member.receive = () => undefined;
    return () => void (member.receive = receive);
  }),
  "stalled disk beside a stopped member": {
    async cause(site, random) {
      await claim(site, "holder", ["db"]);
      const stopped = stopFollower(site);
      anyOf(
        random,
        site.followers.filter((member) => member !== stopped),
      ).isDiskStalled = true;
      await site.advance(20_000);
      return {
        size: outageOf(site),
        mentions: ["unavailable", `Start ${memberName(stopped.id)}`],
        neverMentions: /within two seconds/,
        repair: async () => stopped.start(),
      };
    },
  },
  "wrong clock beside a stopped member": {
    async cause(site, random) {
      await runToEnd(site, "run cron/report --overdue-after 1h");
      await claim(site, "reader", ["cron/report"]);
      stopFollower(site);
      for (const member of site.members)
        member.problems = () => (site.clockAheadMs > 0 ? ["clock-offset"] : []);
      site.clockAheadMs = random.between(2, 9) * 3_600_000;
      await site.advance(5_000);
      return {
        size: async () => Number((await site.job("cron/report"))?.state === "overdue"),
        names: ["cron/report"],
        mentions: ["clocks disagree", "Correct the members' clocks"],
        neverMentions: /has not run|command again/,
        repair: async () => (site.clockAheadMs = 0),
      };
    },
  },
};
