/** Kills the leader while clients are spread across all nodes of the cluster. */
import { afterAll, beforeAll, expect, it } from "vitest";
import { type FrameClient, openFrames } from "../server/frontend/frame-client.ts";
import { Cluster } from "../support/cluster.ts";

let cluster: Cluster;

beforeAll(async () => {
  const edit = (yaml: string): string => yaml.replace("redirectedClients: 250", "redirectedClients: 0");
  cluster = await Cluster.start({ edit });
  // A follower disconnects its clients if its link to the leader changes, as it can during startup.
  for (const node of cluster.nodes) await cluster.ready(node);
});

afterAll(() => cluster.destroy());

it("killing the leader disconnects only the leader's own clients, and no client loses a lock", async () => {
  const leader = await cluster.leader();
  const held = await Promise.all(
    Array.from({ length: 30 }, (_, i) => hold(cluster.urls[i % 3] as string, i)),
  );

  await leader.kill();
  const renewed = held.filter(({ url }) => url !== leader.url).map(renew);
  const statuses = (await Promise.all(renewed)).map(({ status }) => status);
  const survivor = cluster.urls.find((url) => url !== leader.url) as string;
  const returned = held.filter(({ url }) => url === leader.url);
  for (const one of returned) {
    await expect(renew(one)).rejects.toThrow("closed");
    one.client = await openFrames(survivor);
    expect((await renew(one)).status).toBe(200);
  }

  expect(statuses).toEqual(Array.from({ length: 20 }, () => 200));
  for (const { client, fence, claimId } of held)
    expect((await client.request("GET", `/v1/claims/${claimId}`)).body).toMatchObject({
      state: "held",
      fence,
    });
  for (const { client } of held) client.socket.terminate();
});

interface Held {
  readonly url: string;
  readonly sessionId: string;
  readonly claimId: string;
  readonly fence: unknown;
  client: FrameClient;
}

async function hold(url: string, i: number): Promise<Held> {
  const client = await openFrames(url);
  const sessionId = `a-client-of-a-crowd-${i}`;
  const claimId = `held-${i}`;
  await client.request("POST", "/v1/sessions", { sessionId });
  const { body } = await client.request("POST", `/v1/locks/of-${i}:acquire`, { claimId }, sessionId);
  return { url, sessionId, claimId, fence: body["fence"], client };
}

let count = 0;

/** Sends a keepalive in the exact format that the official clients use. */
function renew({ client, sessionId }: Held): ReturnType<FrameClient["responseTo"]> {
  const n = ++count;
  client.send(`{"n":${n},"method":"POST","path":"/v1/sessions/${sessionId}:keepalive","body":{}}`);
  return client.responseTo(n);
}
