import { once } from "node:events";
import { connect } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { exchange } from "../../../../../src/clients/typescript/transport/http.ts";
import { KeepAliveNodes } from "../../../../../src/server/frontend/handlers/load-shedding/keepalive-nodes.ts";
import { until } from "../../../../support/wait.ts";
import { startServer } from "../../harness.ts";

function nodesAt(connections: number[], sessions = 0): number[] {
  const nodes = new KeepAliveNodes(800);
  return connections.map((count) => {
    nodes.countConnections = () => count;
    return nodes.current(sessions);
  });
}

it("rotation stops at half of the connections, and resumes only below an eighth", () => {
  expect(nodesAt([399, 400, 100, 99, 399])).toEqual([3, 1, 1, 3, 3]);
});

it("a new leader does not start a rotation that would fill it, unless the sessions share connections", () => {
  expect(nodesAt([200, 20], 400)).toEqual([1, 3]);
});

it("a keepalive response asks for one node when connections are scarce", async () => {
  const fixture = await startServer({ http: { connections: 4 } });
  onTestFinished(() => fixture.close());
  const { port } = fixture.server;
  const post = async (path: string) =>
    JSON.parse((await exchange(`http://127.0.0.1:${port}/v1/sessions${path}`, { method: "POST" })).text);
  const { sessionId } = await post("");
  expect(await post(`/${sessionId}:keepalive`)).toMatchObject({ keepAliveNodes: 3 });

  await once(connect(port, "127.0.0.1"), "connect");
  await until(() => fixture.server.connections === 2);

  expect(await post(`/${sessionId}:keepalive`)).toMatchObject({ keepAliveNodes: 1 });
});
