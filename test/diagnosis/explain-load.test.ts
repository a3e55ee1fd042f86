/** Tests what `holdfast why` and the status page say about a leader that is short of CPU time. */
import { describe, expect, it } from "vitest";
import type { ClusterView } from "../../src/api/types.ts";
import { attentionOf } from "../../src/diagnosis/explain.ts";
import { attentionPanel } from "../../src/server/frontend/page/attention.ts";
import { htmlOf, part } from "../../src/server/frontend/page/vdom.ts";

const busy = { busyPercent: 97, millicores: 1_050, requestsPerSecond: 9_000 };
const topToken = { name: "web", percent: 80, requestsPerSecond: 7_200 };

function attentionWith(load: ClusterView["load"], codes = ["cpu-short"]) {
  const problems = codes.map((code) => ({ code, detail: "" }));
  const cluster: ClusterView = {
    node: "n1",
    term: 1,
    leader: "n1",
    members: [{ id: "n1", incarnation: "0", role: "leader", state: "up", problems }],
    configuration: { index: 1, phase: "at-rest", committed: true, quorum: 1 },
    clusterTimeMs: 0,
    revision: 1,
    counts: { sessions: 0, claimsHeld: 0, claimsWaiting: 0, locks: 0, semaphores: 0, logBytes: 0 },
    ...(load && { load }),
  };
  return attentionOf({ cluster, names: [], omitted: [] }, { nowMs: 0, formatTime: String });
}

const findingWith = (load: ClusterView["load"]) =>
  attentionWith(load).items.find(({ name }) => name === "cpu");

describe("the explanation of a shortage of CPU time", () => {
  it("names the top access token, and suggests no command that ends its work", () => {
    expect(findingWith({ ...busy, topToken })).toMatchObject({
      level: "warning",
      summary: expect.stringContaining("The leader, n1, is short of CPU time."),
      details: [
        "In the last 10 s, it was 97% busy, used 1,050 millicores, and received 9,000 requests per second.",
        "Access token web causes most of the load: 80% of the requests, or 7,200 per second.",
      ],
      steps: [{}, { text: expect.stringContaining("Reduce the calls that use web") }],
    });
    expect(JSON.stringify(findingWith({ ...busy, topToken }))).not.toContain("command");
  });

  it("mentions no access token if none stands out", () => {
    expect(JSON.stringify(findingWith(busy))).not.toMatch(/token/i);
  });

  it.each([
    [{ millicores: 240, quotaMillicores: 250 }, "Raise the CPU quota"],
    [{ millicores: 400 }, "Move other work off"],
    [{ millicores: 1_050, quotaMillicores: 2_000 }, "a faster one"],
  ])("fits its advice to %j", (cpu, advice) => {
    expect(findingWith({ ...busy, ...cpu })?.steps[0]?.text).toContain(advice);
  });

  it("is absent unless the leader reports the problem and its load", () => {
    expect(attentionWith({ ...busy, topToken }, []).items).toEqual([]);
    expect(findingWith(undefined)).toBeUndefined();
  });

  it("shows a token's name as text on the status page", () => {
    const attention = attentionWith({ ...busy, topToken: { ...topToken, name: "<img src=x>" } });

    const html = htmlOf(part("body", {}, attentionPanel(attention)));

    expect(html).toContain("img src=x");
    expect(html).not.toContain("<img");
  });
});
