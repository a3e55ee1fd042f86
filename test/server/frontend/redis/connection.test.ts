/**
 * Tests one Redis client connection against in-memory keys. Requests that arrive in one write are evaluated
 * together. The replies are sent after the last of those requests has been read.
 */
import { expect, it, vi } from "vitest";
import type { Caller } from "../../../../src/api/access.ts";
import { RedisConnection } from "../../../../src/server/frontend/redis/connection.ts";
import type { Keys, KeysRequest } from "../../../../src/server/frontend/redis/keys.ts";
import { type ScriptReference, Scripts } from "../../../../src/server/frontend/redis/scripts.ts";
import { BatchKeySpace } from "../../../../src/server/frontend/redis/space.ts";
import type { View } from "../../../../src/server/node/contract.ts";

const admin: Caller = { name: "app", grants: [{ role: "admin", names: "*" }] };

/**
 * Each line that `write` sends is one request. A line that starts with `*` is sent verbatim. If `tokens` is given,
 * the client must authenticate with one of the tokens.
 */
function open(
  tokens?: readonly string[],
  known: Caller = admin,
  unread: (keptBytes: number) => number = () => 0,
  refused: (what: string) => void = () => undefined,
) {
  const state = { resources: new Map(), settings: { metadataBytes: 4_096 } };
  const space = new BatchKeySpace({ state, clusterTimeMs: 0 } as unknown as View, 0);
  const queued: KeysRequest[] = [];
  const scripts = new Scripts(() => undefined);
  let output = "";
  const connection: RedisConnection = new RedisConnection(
    {
      keys: {
        submit: (request) => void queued.push(request),
        classOf: (_request, _database) => "ordinary",
      } as Keys,
      scripts,
      identify(token) {
        const isKnown = tokens === undefined || (token !== undefined && tokens.includes(token));
        return { caller: isKnown ? known : { grants: [] } };
      },
      hasTokens: () => tokens !== undefined,
      host: "127.0.0.1",
      port: 7400,
      followers: () => 0,
      unread: () => unread(connection.keptBytes),
      unreadMax: 1_000_000,
      others: () => [{ name: "n2", host: "127.0.0.1", port: 7401 }],
      onUnsupported: refused,
      onDenied: () => undefined,
    },
    (text) => {
      output += text;
    },
    () => {
      output += "closed";
    },
  );
  const write = (...lines: readonly string[]): void => {
    output = "";
    const requests = lines.map((line) => {
      const args = line.split(" ");
      const encoded = [`*${args.length}`, ...args.flatMap((arg) => [`$${arg.length}`, arg]), ""];
      return line.startsWith("*") ? line : encoded.join("\r\n");
    });
    connection.take(Buffer.from(requests.join(""), "latin1"));
  };
  const runQueued = (): string => {
    const decided = queued.splice(0);
    for (const { decide, onReply: reply } of decided) reply(decide(space));
    for (const { flush } of decided) flush();
    return output;
  };
  return { connection, queued, scripts, space, write, runQueued };
}

/** Returns a function that sends requests in a single write and returns the replies. */
function connect(...options: Parameters<typeof open>): (...lines: readonly string[]) => string {
  const { write, runQueued } = open(...options);
  return (...lines) => {
    write(...lines);
    return runQueued();
  };
}

it("WATCH and FENCE reject invalid keys like other commands do, and WATCH requires authentication", () => {
  const long = "k".repeat(600);

  expect(connect()(`WATCH ${long}`)).toMatch(/^-ERR key name/);
  expect(connect()(`FENCE ${long} x`)).toMatch(/^-ERR key name/);
  expect(connect(["secret"])("WATCH k")).toMatch(/^-NOAUTH/);
});

it("a pipelined command uses the permissions in effect at its position in the pipeline", () => {
  const send = connect(["secret"]);

  expect(send("GET k", "AUTH secret", "SET k v", "RESET", "GET k")).toMatch(
    /^-NOAUTH .*\r\n\+OK\r\n\+OK\r\n\+RESET\r\n-NOAUTH .*\r\n$/,
  );
  expect(send("HELLO 3 AUTH any secret", "GET k")).toMatch(/^%7\r\n[^]*\$1\r\nv\r\n$/);
  expect(send("AUTH wrong", "GET k")).toMatch(/^-WRONGPASS .*\r\n-NOAUTH .*\r\n$/);
});

it("a transaction rejects commands that change the connection's state", () => {
  const send = connect();
  const changes = ["SELECT 3", "UNWATCH", "HELLO 3", "AUTH x", "WATCH k", "MULTI", "FENCE k v"];

  for (const change of changes) {
    expect([change, send("MULTI", "SET k v", change, "EXEC")]).toEqual([
      change,
      expect.stringMatching(/^\+OK\r\n\+QUEUED\r\n-ERR .*\r\n-EXECABORT .*\r\n$/),
    ]);
  }
  expect(send("EXISTS k", "SET k v", "EXISTS k")).toBe(":0\r\n+OK\r\n:1\r\n");
});

it("a client can subscribe only to Sentinel channels", () => {
  const send = connect();

  expect(send("SUBSCRIBE +switch-master")).toBe("*3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n");
  expect(send("PING")).toBe("*2\r\n$4\r\npong\r\n$0\r\n\r\n");
  expect(send("HELLO 3", "PSUBSCRIBE switch-master [-+]sdown +sentinel")).toMatch(
    /^%[^>]*>3\r\n\$10\r\npsubscribe\r\n\$13\r\nswitch-master\r\n:1\r\n>3[^>]*:2\r\n>3[^>]*:3\r\n$/,
  );
  expect(send("PSUBSCRIBE __keyspace@0__:*")).toMatch(/^-ERR unknown command/);
  expect(send("SUBSCRIBE messages")).toMatch(/^-ERR unknown command/);
});

it("no-op CLIENT subcommands are accepted, and unimplemented ones that would have an effect are rejected", () => {
  const send = connect();

  for (const effect of ["TRACKING ON", "REPLY OFF", "LIST", "INFO", "KILL 1", "PAUSE 5", "NONSENSE"])
    expect([effect, send(`CLIENT ${effect}`)]).toEqual([
      effect,
      expect.stringMatching(/^-ERR unknown subcommand/),
    ]);
  for (const noOp of ["SETINFO LIB-NAME x", "NO-EVICT on", "NO-TOUCH on", "TRACKING OFF"])
    expect([noOp, send(`CLIENT ${noOp}`)]).toEqual([noOp, "+OK\r\n"]);
  expect(send("CLIENT GETNAME", "CLIENT SETNAME me", "CLIENT GETNAME")).toBe("$-1\r\n+OK\r\n$2\r\nme\r\n");
  expect(send("HELLO 2 SETNAME other", "CLIENT GETNAME")).toMatch(/\$5\r\nother\r\n$/);
});

it("scores are doubles in RESP3, and strings in RESP2 and in scripts", () => {
  const send = connect();
  const ranking = "ZREVRANGE z 0 -1 WITHSCORES";
  send("ZADD z 1.5 a inf b");

  expect(send("ZSCORE z a", ranking)).toBe(
    "$3\r\n1.5\r\n*4\r\n$1\r\nb\r\n$3\r\ninf\r\n$1\r\na\r\n$3\r\n1.5\r\n",
  );
  send("HELLO 3");
  expect(send("ZSCORE z a", "ZSCORE z c", ranking)).toBe(
    ",1.5\r\n_\r\n*2\r\n*2\r\n$1\r\nb\r\n,inf\r\n*2\r\n$1\r\na\r\n,1.5\r\n",
  );
  expect(send("EVAL return(redis.call('ZSCORE',KEYS[1],'a')) 1 z")).toBe("$3\r\n1.5\r\n");
});

it("each node reports the other nodes as sentinels", () => {
  const send = connect();

  expect(send("SENTINEL sentinels holdfast")).toContain("7401");
  expect(send("SENTINEL masters")).toMatch(/num-other-sentinels\r\n\$1\r\n1\r\n/);
});

it("an unknown command or wrong arity aborts the whole transaction, as in Redis", () => {
  const send = connect();

  for (const invalid of ["HSET k field v", "GET", "SET k"]) {
    expect([invalid, send("MULTI", "SET k v", invalid, "EXEC", "EXISTS k")]).toEqual([
      invalid,
      expect.stringMatching(/^\+OK\r\n\+QUEUED\r\n-ERR .*\r\n-EXECABORT .*\r\n:0\r\n$/),
    ]);
  }
});

it("commands before a protocol error get replies, and commands after it are ignored", () => {
  const send = connect();

  expect(send("SET k v", "*1\r\nGET\r\n", "GET k")).toMatch(/^\+OK\r\n-ERR Protocol error: .*\r\nclosed$/);
  expect(send("GET k")).toBe("");
});

it("WATCH stays in effect until the next EXEC or UNWATCH, even if the commands are pipelined", () => {
  const send = connect();
  const change = ["MULTI", "INCR k", "EXEC"];

  expect(send("WATCH k", "SET k 1", ...change)).toBe("+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n$-1\r\n");
  expect(send("WATCH k", ...change)).toMatch(/\*1\r\n:2\r\n$/);
  expect(send(...change)).toMatch(/\*1\r\n:3\r\n$/);
  expect(send("WATCH k", "UNWATCH", "INCR k", ...change)).toMatch(/\*1\r\n:5\r\n$/);
});

it("an unauthenticated client can only perform the handshake and discover the leader", () => {
  const send = connect(["secret"]);
  const rejected = [
    "GET k",
    "SET k v",
    "EVAL return(1) 0",
    "EVALSHA abc 0",
    "SCRIPT FLUSH",
    "MULTI",
    "WATCH k",
    "FENCE k v",
  ];

  for (const line of [...rejected, "ECHO text", "SELECT 3", "CONFIG GET", "TIME", "NONSENSE"])
    expect([line, send(line)]).toEqual([line, expect.stringMatching(/^-NOAUTH [^\r]*\r\n$/)]);
  for (const line of [
    "PING",
    "HELLO 3",
    "CLIENT SETNAME a",
    "INFO",
    "SENTINEL get-master-addr-by-name m",
    "RESET",
  ])
    expect([line, send(line)]).toEqual([line, expect.stringMatching(/^[+%$*]/)]);
  expect(send("AUTH secret", "SET k v", "GET k")).toBe("+OK\r\n+OK\r\n$1\r\nv\r\n");
});

it("a client that sends a large request is disconnected only if it is unauthenticated", () => {
  const large = `CLIENT SETNAME ${"v".repeat(5_000)}`;

  expect(connect(["secret"])(large)).toMatch(/^-NOAUTH .*\r\nclosed$/);
  expect(connect(["secret"])("AUTH secret", large)).toBe("+OK\r\n+OK\r\n");
  expect(connect(["secret"])(`PING${" word".repeat(20)}`)).toMatch(/^-NOAUTH .*\r\nclosed$/);
});

it("a client with an expired token can only renew or release a key, and must present the key's value", () => {
  const caller = { ...admin, expiresWallMs: Infinity };
  const send = connect(["secret"], caller);
  const ifOwn = (change: string): string =>
    `EVAL return(redis.call('get',KEYS[1])==ARGV[1]and(redis.call(${change}))) 1 k`;
  send("AUTH secret", "SET k mine", "ZADD set 1 mine 2 others");

  caller.expiresWallMs = 1;

  const rejected = ["GET k", "SET k new XX", "DEL k", "PEXPIRE k 9", "SET other mine", "INCR k"];
  for (const line of [
    ...rejected,
    "ZADD set 3 new",
    "ZREM set new",
    "WATCH k",
    `${ifOwn("'del',KEYS[1]")} new`,
  ])
    expect([line, send(line)]).toEqual([line, expect.stringMatching(/^-NOPERM the token has expired/)]);
  expect(send(`${ifOwn("'pexpire',KEYS[1],9000")} mine`, `${ifOwn("'del',KEYS[1]")} mine`, "EXISTS k")).toBe(
    ":1\r\n:1\r\n:0\r\n",
  );
  expect(send("UNWATCH", "MULTI", "ZADD set 5 mine", "ZREM set mine", "EXEC")).toMatch(/:0\r\n:1\r\n$/);
});

it("the size of a transaction and the number of watched keys per connection are limited", () => {
  const send = connect();
  const part = `SET k ${"v".repeat(4_000)}`;

  const replies = send("MULTI", ...Array.from({ length: 300 }, () => part), "EXEC");

  expect(replies).toMatch(/-ERR transaction exceeds 1048576 bytes\r\n/);
  expect(replies).toMatch(/-EXECABORT [^\r]*\r\n$/);
  const keys = Array.from({ length: 1_100 }, (_, i) => `WATCH k${i}`);
  expect(send(...keys, "MULTI", "SET k v", "EXEC")).toMatch(
    /-ERR a connection can watch at most 1024 keys\r\n\+OK\r\n\+QUEUED\r\n\$-1\r\n$/,
  );
});

it("an unauthenticated client is disconnected for pipelining too many commands", () => {
  const send = connect(["secret"]);

  expect(send(...Array.from({ length: 100 }, () => "AUTH wrong"))).toMatch(
    /-NOAUTH [^\r]*too many pipelined requests\r\n(closed)+$/,
  );
});

it("WATCH detects changes to a sorted set", () => {
  const send = connect();
  send("ZADD z 1 a");

  expect(send("WATCH z", "MULTI", "ZADD z 2 b", "EXEC")).toMatch(/\*1\r\n:1\r\n$/);
  expect(send("WATCH z", "ZADD z 3 a", "MULTI", "ZADD z 2 c", "EXEC")).toMatch(/\$-1\r\n$/);
  expect(send("SUBSCRIBE")).toMatch(/^-ERR/);
});

it("a client with an expired token cannot pass off EVAL's numkeys argument as the key's value", () => {
  const caller = { ...admin, expiresWallMs: Infinity };
  const send = connect(["secret"], caller);
  send("AUTH secret", "SET k 1");

  caller.expiresWallMs = 1;

  expect(send("EVAL return(redis.call('del',KEYS[1])) 1 k")).toMatch(/^-NOPERM/);
});

it("all scripts in a transaction share the work limit of a single request", () => {
  const send = connect();
  const loop = "EVAL for/**/i=1,6000/**/do/**/end 0".replaceAll("/**/", "\t");

  expect(send("MULTI", loop, loop, "EXEC")).toMatch(
    /\*2\r\n\$-1\r\n-ERR request exceeds the limit of 10000 steps/,
  );
  expect(send(loop, loop)).toBe("$-1\r\n$-1\r\n");
});

it("a crafted key cannot inject a reply into an error message", () => {
  const send = connect(["secret"], { name: "app", grants: [{ role: "acquire", names: "app/" }] });
  const key = Buffer.from("\u010d\u010a+OK\u010d\u010a").toString("latin1");

  expect(send("AUTH secret", `SET ${key} v`)).toMatch(/^\+OK\r\n-NOPERM [^\r\n]*\r\n$/);
});

const script = "local s='x' for i=1,15 do s=s..s end local t={} for i=1,16 do t[i]=s end return t";
/** The reply to this command is 0.5 MB. */
const evaluate = `*3\r\n$4\r\nEVAL\r\n$${script.length}\r\n${script}\r\n$1\r\n0\r\n`;

it("commands are rejected with TRYAGAIN while the client does not read its replies", () => {
  let unread = 0;
  const send = connect(undefined, admin, () => unread);

  const together = send(...Array<string>(10).fill(evaluate), "SET k v", "GET k");
  unread = 1_000_000;
  const later = send("SET k v", "PING");
  unread = 0;

  expect(together.length).toBeLessThan(2_000_000);
  expect(together).toMatch(/-TRYAGAIN [^\r]*\r\n-TRYAGAIN [^\r]*\r\n$/);
  expect(later).toMatch(/^-TRYAGAIN [^\r]*\r\n\+PONG\r\n$/);
  expect(send("GET k")).toBe("$-1\r\n");
});

it("the total reply size of a transaction is limited", () => {
  const send = connect();
  send("MULTI", ...Array<string>(10).fill(evaluate), "SET k v");

  const reply = send("EXEC");

  expect(reply.length).toBeLessThan(2_000_000);
  expect(reply).toMatch(/-ERR command executed, but [^\r]*\r\n$/);
  expect(send("GET k")).toBe("$1\r\nv\r\n");
});

it("replies queued behind a pending reply count toward the client's memory usage", () => {
  let kept = 0;
  const send = connect(undefined, admin, (keptBytes) => {
    kept = keptBytes;
    return 0;
  });

  send("GET k", ...Array<string>(1_000).fill("PING"));

  expect(kept).toBeGreaterThan(200_000);
});

it("CLIENT MAINT_NOTIFICATIONS is rejected without being logged", () => {
  const refused: string[] = [];
  const send = connect(undefined, admin, undefined, (what) => void refused.push(what));

  expect(send("CLIENT MAINT_NOTIFICATIONS ON", "CLIENT LIST")).toMatch(/^-ERR [^\r]*\r\n-ERR [^\r]*\r\n$/);
  expect(refused).toEqual(["CLIENT LIST"]);
});

it.each([
  ["SELECT x", "invalid DB index"],
  ["EXEC", "EXEC without MULTI"],
  ["DISCARD", "DISCARD without MULTI"],
  ["EVAL redis.call('get',{}) 0", "must be strings or integers"],
])("%s is rejected, and the connection stays usable", (line, error) => {
  expect(connect()(line, "PING")).toMatch(new RegExp(`^-ERR .*${error}.*\\r\\n\\+PONG`));
});

it("an increment that would overflow leaves the value unchanged", () => {
  const send = connect();
  send(...Array.from({ length: 9 }, () => "INCRBY k 999999999999999"));

  expect(send("INCRBY k 999999999999999", "GET k")).toMatch(/^-ERR .*overflow\r\n\$16\r\n8999999999999991/);
});

it("SCRIPT rejects an unsupported subcommand", () => {
  expect(connect()("SCRIPT KILL")).toMatch(/^-ERR unknown subcommand/);
});

it("an anonymous reader must authenticate before it writes", () => {
  const send = connect(undefined, { grants: [{ role: "read", names: "*" }] });

  expect(send("GET k", "SET k v")).toMatch(/^\$-1\r\n-NOAUTH .*needs the acquire role/);
});

it("a closed connection keeps only its queued requests, which still run", () => {
  const { connection, space, write, runQueued } = open();
  const text = "x".repeat(1_000);
  write(
    "SET k v",
    ...Array<string>(100).fill(`ECHO ${text}`),
    "MULTI",
    `SET j ${text}`,
    `*2\r\n$4\r\nECHO\r\n$2000\r\n${text}`,
  );

  connection.abandon();

  expect(connection.keptBytes).toBeLessThan(1_000);
  runQueued();
  expect([space.get("k").value, space.get("j").value]).toEqual(["v", undefined]);
  expect(connection.keptBytes).toBe(0);
});

const watchMany = `WATCH ${Array.from({ length: 50 }, (_, i) => `k${i}`).join(" ")}`;

it.each([
  ["its commands", ["MULTI", ...Array<string>(10).fill(`SET k ${"x".repeat(1_000)}`)]],
  ["its replies", [`CLIENT SETNAME ${"x".repeat(10_000)}`, "MULTI", "CLIENT GETNAME"]],
  ["the keys of a WATCH that has not run yet", [watchMany, "MULTI"]],
])("a queued EXEC is charged for %s", (_, earlier) => {
  const { queued, write } = open();

  write(...earlier, "EXEC");

  expect(queued.at(-1)?.bytes).toBeGreaterThan(10_000);
});

it("a queued WATCH is charged for its own keys, and keeps no values", () => {
  const { connection, queued, write, runQueued } = open();
  write(`SET big ${"x".repeat(4_000)}`, "WATCH big");
  runQueued();
  expect(connection.keptBytes).toBeLessThan(1_000);

  write(watchMany, "WATCH other");

  expect(queued.map(({ bytes }) => bytes > 10_000)).toEqual([true, false]);
});

it("EXEC aborts if its WATCH was rejected without running", () => {
  const { queued, write, runQueued } = open();
  write("WATCH k", "MULTI", "SET k v", "EXEC");

  queued.shift()?.onReply("rejected");

  expect(runQueued()).toMatch(/\+QUEUED\r\n\$-1\r\n$/);
});

it("a transaction is charged for a script once, and compiles it once after it has left the cache", () => {
  const { queued, scripts, write, runQueued } = open();
  const { sha, script } = scripts.load(`return(7)--${"x".repeat(16_000)}`);
  const compiled = vi.spyOn(script as ScriptReference, "compiled");
  write("MULTI", ...Array<string>(100).fill(`EVALSHA ${sha} 0`), "EXEC", "SCRIPT FLUSH");

  expect(queued[0]?.bytes).toSatisfy((bytes: number) => bytes > 76_000 && bytes < 80_000);
  expect(runQueued()).toContain(`*100\r\n${":7\r\n".repeat(100)}`);
  expect(compiled).toHaveBeenCalledOnce();
});

it("a transaction aborts if its distinct scripts exceed the size of the cache", () => {
  const calls = Array.from({ length: 17 }, (_, i) => `EVAL return(${i})--${"x".repeat(16_000)} 0`);
  const send = connect();

  expect(send("MULTI", ...calls.slice(1), "EXEC")).toMatch(/:16\r\n$/);
  expect(send("MULTI", ...calls, "EXEC")).toMatch(/\+QUEUED\r\n-ERR [^\r]*\r\n-EXECABORT [^\r]*\r\n$/);
});

it("a queued EVALSHA is charged for its script's source, and runs after the script has left the cache", () => {
  const { queued, write, runQueued } = open();
  write(`SCRIPT LOAD return(7)--${"x".repeat(10_000)}`);
  const sha = runQueued().split("\r\n")[1];

  write(`EVALSHA ${sha} 0`, "SCRIPT FLUSH");

  expect(queued.map(({ bytes }) => bytes > 10_000)).toEqual([true]);
  expect(runQueued()).toBe(":7\r\n+OK\r\n");
});
