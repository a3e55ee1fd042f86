/** Directed runs of the proxy link in virtual time. */
import { expect, it } from "vitest";
import { createPrng } from "../../../src/base/prng.ts";
import { ProxyClient } from "./proxy-client.ts";
import { ProxyCluster } from "./proxy-cluster.ts";

function start() {
  const cluster = new ProxyCluster(createPrng(1));
  const [leader, follower] = cluster.nodes;
  return {
    cluster,
    leader,
    follower,
    connect: (kind: ProxyClient["kind"]) => new ProxyClient(cluster, follower, kind),
  };
}

it("idle and renewing clients stay connected if only the leader notices a lost connection", () => {
  const { cluster, leader, follower, connect } = start();
  const [idle, renewing] = [connect("websocket"), connect("websocket")];
  idle.request("write");
  cluster.advance(2_000);

  renewing.request("keepalive");
  leader.inbound.handlePeerDisconnect(follower.name);
  cluster.advance(2_000);
  idle.request("write");
  cluster.advance(2_000);

  for (const { isOpen, pending } of [idle, renewing]) expect([isOpen, pending.size]).toEqual([true, 0]);
});

it("the leader gives up on notifying a member that stays unreachable", () => {
  const { cluster, leader, follower, connect } = start();
  connect("websocket").request("write");
  cluster.advance(2_000);
  for (const node of cluster.nodes) node.outbound.close();

  leader.isCongested = true;
  leader.inbound.handlePeerDisconnect(follower.name);
  cluster.advance(120_000);
  const { eventCount } = cluster.scheduler;
  cluster.advance(120_000);

  expect(cluster.scheduler.eventCount).toBe(eventCount);
});

it("a node that has never known a leader holds each keepalive for 1.5 s, and no other request", () => {
  const { cluster, follower, connect } = start();
  follower.leader = undefined;
  const client = connect("pass-on");

  client.request("keepalive");
  cluster.advance(1_000);
  client.request("keepalive");
  client.request("write");
  cluster.advance(550);

  expect(client.codes).toEqual(["no-leader", "no-leader"]);
  expect([...client.pending.keys()]).toEqual([2]);
});

it("a proxied keepalive costs the follower one message, and the last disconnect follows later", () => {
  const { cluster, follower, connect } = start();
  const client = connect("http");

  for (let i = 0; i < 10; i++) {
    client.request("keepalive");
    cluster.advance(500);
  }
  expect(follower.messagesSent).toBe(10);
  cluster.advance(5_000);

  expect(follower.messagesSent).toBe(11);
});
