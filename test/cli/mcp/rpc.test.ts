import { expect, it } from "vitest";
import { Rpc, RpcError, type RpcMethod } from "../../../src/cli/mcp/rpc.ts";

function createRpc() {
  const lines: unknown[] = [];
  const aborted: string[] = [];
  const rpc = new Rpc({
    methods: new Map<string, RpcMethod>([
      ["echo", (params) => params],
      [
        "fail",
        () => {
          throw new Error("broken");
        },
      ],
      [
        "refuse",
        () => {
          throw new RpcError(-32602, "no such thing");
        },
      ],
      [
        "hang",
        (_, signal) =>
          new Promise((resolve) => {
            signal.addEventListener("abort", () => {
              aborted.push("hang");
              resolve("late");
            });
          }),
      ],
    ]),
    write: (line) => lines.push(JSON.parse(line)),
  });
  const send = async (text: string): Promise<unknown> => {
    rpc.receive(text);
    await rpc.settled();
    return lines.pop();
  };
  return { rpc, lines, aborted, send };
}

it("a JSON-RPC message is handled once its line is complete, regardless of how the input is chunked", async () => {
  const { rpc, lines } = createRpc();
  const text =
    '{"jsonrpc":"2.0","id":1,"method":"echo","params":{"a":"\\n"}}\r\n\n{"jsonrpc":"2.0","id":"b","method":"echo"}';

  for (const character of text) rpc.receive(character);
  await rpc.settled();
  expect(lines).toEqual([{ jsonrpc: "2.0", id: 1, result: { a: "\n" } }]);

  rpc.receive("\n");
  await rpc.settled();
  expect(lines[1]).toEqual({ jsonrpc: "2.0", id: "b", result: {} });
});

it.each([
  ["{", null, -32700],
  ["[]", null, -32600],
  ["1", null, -32600],
  ['{"id":1,"method":"echo"}', null, -32600],
  ['{"jsonrpc":"2.0","id":1}', 1, -32600],
  ['{"jsonrpc":"2.0","id":{},"method":"echo"}', null, -32600],
  ['{"jsonrpc":"2.0","id":1,"method":"echo","params":[1]}', 1, -32602],
  ['{"jsonrpc":"2.0","id":1,"method":"toString"}', 1, -32601],
  ['{"jsonrpc":"2.0","id":1,"method":"fail"}', 1, -32603],
  ['{"jsonrpc":"2.0","id":1,"method":"refuse"}', 1, -32602],
])("%s gets an error response, and the next message is handled normally", async (line, id, code) => {
  const { send } = createRpc();

  expect(await send(`${line}\n`)).toEqual({
    jsonrpc: "2.0",
    id,
    error: { code, message: expect.stringMatching(/\w/) },
  });
  expect(await send('{"jsonrpc":"2.0","id":2,"method":"echo"}\n')).toMatchObject({ id: 2, result: {} });
});

it.each([
  '{"jsonrpc":"2.0","method":"echo"}',
  '{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":7}}',
  '{"jsonrpc":"2.0","id":1,"result":{}}',
  '[{"jsonrpc":"2.0","method":"echo"}]',
])("%s gets no response", async (line) => {
  const { send } = createRpc();

  expect(await send(`${line}\n`)).toBeUndefined();
});

it("a batch request gets a single batch response", async () => {
  const { send } = createRpc();

  expect(
    await send('[{"jsonrpc":"2.0","id":1,"method":"echo"},{"jsonrpc":"2.0","method":"echo"},2]\n'),
  ).toEqual([
    { jsonrpc: "2.0", id: 1, result: {} },
    { jsonrpc: "2.0", id: null, error: { code: -32600, message: expect.any(String) } },
  ]);
});

it("a cancelled request is aborted and gets no response", async () => {
  const { send, aborted } = createRpc();

  const hang = '{"jsonrpc":"2.0","id":5,"method":"hang"}\n';
  const cancel = '{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":5}}\n';

  expect(await send(hang + cancel)).toBeUndefined();
  expect(aborted).toEqual(["hang"]);
});
