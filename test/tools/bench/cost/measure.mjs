// Counts what 64 clients and three members spend on a warm cycle, and on a keepalive. They run in virtual time in
// this process, so the counts do not depend on the machine's speed. Sockets, history and LevelDB are not covered.
import { GCProfiler, getHeapStatistics } from "node:v8";
import { encodeMessage } from "../../../../dist/core/codec/message.js";
import { KeepAliveNodes } from "../../../../dist/server/frontend/handlers/load-shedding/keepalive-nodes.js";
import { TestMember } from "../../../../dist/testing/member.js";
import { createTestCluster } from "../../../../dist/testing.js";

const rounds = 200;

/** `wasteBytes` are allocated in each cycle, to show that the check can fail. */
export async function measureCosts(wasteBytes) {
  // Unlike real nodes, these members do not proxy, so keepalives that rotate would be redirected.
  const { current } = KeepAliveNodes.prototype;
  KeepAliveNodes.prototype.current = () => 1;
  const cluster = await createTestCluster();
  const clients = Array.from({ length: 64 }, () => cluster.connect());
  const waste = [];
  const cycles = (count) => {
    const work = async (client, index) => {
      for (let i = 0; i < count; i++) {
        await (await client.lock(`bench/${index}`)).release();
        if (wasteBytes > 0) waste[0] = Array(Math.ceil(wasteBytes / 8));
      }
    };
    return cluster.until(Promise.all(clients.map(work)));
  };
  const idle = () => cluster.advance(60_000);

  await cycles(rounds);
  const cycleBytes = await allocatedBy(() => cycles(rounds));
  const cycleTraffic = await trafficOf(() => cycles(20));
  await idle();
  const idleBytes = await allocatedBy(idle);
  const idleTraffic = await trafficOf(idle);
  KeepAliveNodes.prototype.current = current;
  const per = (count, { messages, wireBytes, syncs }) => ({
    messages: Number((messages / count).toPrecision(4)),
    wireBytes: Math.round(wireBytes / count),
    syncs: Number((syncs / count).toPrecision(4)),
  });
  const { keepAlives } = idleTraffic;
  return {
    cycle: {
      allocatedBytes: Math.round(cycleBytes / rounds / clients.length),
      ...per(20 * clients.length, cycleTraffic),
    },
    keepalive: { allocatedBytes: Math.round(idleBytes / keepAlives), ...per(keepAlives, idleTraffic) },
  };
}

export async function allocatedBy(work) {
  const profiler = new GCProfiler();
  profiler.start();
  let bytes = -getHeapStatistics().used_heap_size;
  await work();
  bytes += getHeapStatistics().used_heap_size;
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  return bytes;
}

/** Counts in a pass of its own, because encoding the messages allocates. Framing and headers are left out. */
async function trafficOf(work) {
  const counts = { messages: 0, wireBytes: 0, keepAlives: 0 };
  const count = (bytes) => {
    counts.messages++;
    counts.wireBytes += bytes;
  };
  const writesBefore = new Map();
  const { receive, request } = TestMember.prototype;
  Object.assign(TestMember.prototype, {
    receive(from, message) {
      if (!writesBefore.has(this)) writesBefore.set(this, this.writes);
      count(encodeMessage(message).length);
      receive.call(this, from, message);
    },
    request(sent, onResponse, broken) {
      count(sent.target.length + JSON.stringify(sent.body).length);
      const respond = (response) => {
        count(response.text.length);
        if (response.status === 200 && sent.target.endsWith(":keepalive")) counts.keepAlives++;
        onResponse(response);
      };
      return request.call(this, sent, respond, broken);
    },
  });
  await work();
  Object.assign(TestMember.prototype, { receive, request });
  return {
    ...counts,
    syncs: [...writesBefore].reduce((sum, [{ writes }, before]) => sum + writes - before, 0),
  };
}
