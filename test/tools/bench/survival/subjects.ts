/**
 * Extends the systems of ../peers with TLS and with the requests that the survival benchmark makes itself. Those
 * requests never use TLS, so that they cost the nodes little. All systems use certificates from `holdfast cert`.
 */
import { once } from "node:events";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { etcd } from "../peers/etcd.ts";
import { holdfast, initialize, writeClusterFile } from "../peers/holdfast.ts";
import { httpProbe, tcpProbe } from "../peers/probes.ts";
import { run } from "../peers/programs.ts";
import type { Member, System } from "../peers/system.ts";
import { zookeeper } from "../peers/zookeeper.ts";
import type { ClientKind, Options } from "./options.ts";

export interface Subject extends System {
  /** The client that acquires locks after a fault. */
  readonly probe: ClientKind;
  /** Absent if the member's client port also accepts TLS. */
  readonly tlsPort?: number;
  termOf(member: Member): Promise<number>;
  /** Called once on the leader, before `commit`. */
  prepare?(leader: Member): Promise<unknown>;
  /** Rejects unless a quorum commits a write through this member. Has no library's back-off. */
  commit(member: Member): Promise<unknown>;
}

/** Free on every member, because each has its own network namespace. */
const tlsPort = 7443;
const commitTimeoutMs = 2_000;

export function createSubject(kinds: readonly ClientKind[], options: Options, balancerHost: string): Subject {
  const cli = join(options.nodes, "bin/holdfast.js");
  const subject = kinds.includes("etcd")
    ? securedEtcd
    : kinds.includes("ZooKeeper")
      ? securedZooKeeper
      : createHoldfast(cli, options);
  return {
    ...subject,
    configure(member, members) {
      if (member === members[0]) {
        const file = writeClusterFile(member, members, { security: { tls: "tls", hosts: balancerHost } });
        run([process.execPath, cli, "cert", "--config", file]);
      }
      // Linux may divide the CPUs between sessions, and each client process has its own.
      return ["setsid", ...subject.configure(member, members)];
    },
  };
}

function createHoldfast(cli: string, { speaksTls, connections }: Options): Subject {
  const sessionId = "probe".padEnd(32, "-");
  const security = { open: true, ...(speaksTls && { tls: "tls", plain: true, anonymous: "admin" }) };
  return {
    ...holdfast,
    probe: "typescript",
    configure: (member, members) =>
      initialize(cli, member, writeClusterFile(member, members, { security, node: { connections } })),
    termOf: async (member) => Number(JSON.parse(await httpProbe(member, "/v1/cluster")).term),
    prepare: (leader) => post(leader, "/v1/sessions", { sessionId, ttlMs: 600_000 }),
    commit: (member) => post(member, `/v1/sessions/${sessionId}:keepalive`, {}),
  };
}

const securedEtcd: Subject = {
  ...etcd,
  probe: "etcd",
  tlsPort,
  configure(member, members) {
    const [program, ...args] = etcd.configure(member, members);
    return [
      program,
      ...args.map((arg) =>
        arg.startsWith("--listen-client-urls") ? `${arg},https://${member.host}:${tlsPort}` : arg,
      ),
      `--cert-file=${tlsFile(member, "node.crt")}`,
      `--key-file=${tlsFile(member, "node.key")}`,
    ];
  },
  termOf: async (member) => Number(JSON.parse(await post(member, "/v3/maintenance/status", {})).raftTerm),
  commit: (member) => post(member, "/v3/kv/put", { key: btoa("probe") }),
};

const securedZooKeeper: Subject = {
  ...zookeeper,
  probe: "ZooKeeper",
  tlsPort,
  configure(member, members) {
    const command = zookeeper.configure(member, members);
    const keyStore = tlsFile(member, "node.pem");
    writeFileSync(
      keyStore,
      ["node.key", "node.crt"].map((name) => readFileSync(tlsFile(member, name))).join(""),
    );
    const settings = [
      `secureClientPort=${tlsPort}`,
      "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
      `ssl.keyStore.location=${keyStore}`,
      "ssl.clientAuth=none",
    ];
    appendFileSync(join(member.data, "zoo.cfg"), `${settings.join("\n")}\n`);
    return command;
  },
  // The upper half of a transaction ID is the leader's epoch.
  termOf: async (member) =>
    Math.floor(Number(/Zxid: (\w+)/.exec(await tcpProbe(member, "srvr"))?.[1]) / 2 ** 32),
  async commit({ host, port }) {
    // A connect request in which every field is zero creates a session, which is a write.
    const request = Buffer.alloc(32);
    request.writeUInt32BE(request.length - 4);
    const socket = connect({ host, port });
    socket.write(request);
    await once(socket, "data", { signal: AbortSignal.timeout(commitTimeoutMs) }).finally(() =>
      socket.destroy(),
    );
  },
};

function tlsFile({ data, id }: Member, name: string): string {
  return join(data, "../tls", id, name);
}

function post(member: Member, path: string, body: object): Promise<string> {
  const headers = { "content-type": "application/json" };
  return httpProbe(member, path, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(commitTimeoutMs),
  });
}
