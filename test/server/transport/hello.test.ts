import fc from "fast-check";
import { Packr } from "msgpackr";
import { describe, expect, it } from "vitest";
import { DecodeError } from "../../../src/core/codec/entry.ts";
import { checkHello, type HelloContext, type HelloVerdict } from "../../../src/server/transport/checks.ts";
import {
  decodeHello,
  encodeHello,
  type Hello,
  type KnownMembers,
} from "../../../src/server/transport/hello.ts";
import { MemberMemory } from "../../../src/server/transport/memory.ts";
import {
  createRejection,
  decodeRejection,
  encodeRejection,
} from "../../../src/server/transport/rejection.ts";
import { RejectionPolicy } from "../../../src/server/transport/rejection-policy.ts";
import { scaled } from "../../support/scale.ts";
import {
  bootstrappedIdentity,
  clusterIdA,
  helloOf,
  incarnationOf,
  joinedIdentity,
  joiningIdentity,
  newIdentity,
} from "./net.ts";

const three = ["n1", "n2", "n3"];
const digest = "1".repeat(64);

const boot = { bootId: "boot-2", step: 5 };
const bootstrapped = (more: Partial<Hello> = {}): Hello =>
  helloOf(bootstrappedIdentity("n2", three), { ...boot, ...more });
const fresh = (more: Partial<Hello> = {}, digit = "a"): Hello =>
  helloOf(newIdentity("n2", digit), { ...boot, ...more });

const atBootstrapped: HelloContext = {
  identity: bootstrappedIdentity("n1", three),
  known: undefined,
  digest,
  version: 1,
  otherBoot: "none",
  stepFloor: 0,
};
const atNew: HelloContext = { ...atBootstrapped, identity: newIdentity("n1") };

/**
 * Returns a member's context. Its newest committed configuration is at index 8 and lists the given initial
 * members.
 */
const atLater = (...names: string[]): HelloContext => ({ ...atBootstrapped, known: knownOf(8, ...names) });

function knownOf(index: number, ...names: string[]): KnownMembers {
  return { index, members: names.map((name) => ({ id: `${name}@${incarnationOf(name)}`, peer: "h:1" })) };
}

const outcome = (verdict: HelloVerdict): string =>
  verdict.kind === "refuse" ? verdict.rejection.code : verdict.kind;

describe("HELLO validation", () => {
  it.each<[string, Hello, HelloContext, string]>([
    ["a member of this cluster", bootstrapped(), atBootstrapped, "accept"],
    ["two new initial members", fresh(), atNew, "accept"],
    ["a bootstrapped member that dials a new node", bootstrapped(), atNew, "accept"],
    [
      "a peer that speaks only a newer protocol",
      bootstrapped({ protocolMin: 4, protocolMax: 5 }),
      atBootstrapped,
      "protocol",
    ],
    ["a wider protocol range", bootstrapped({ protocolMax: 4 }), atBootstrapped, "accept"],
    [
      "a release before 0.8.0, in a cluster of its own version",
      bootstrapped({ knownVersion: 13 }),
      atBootstrapped,
      "outgrown",
    ],
    [
      "a build too old for the lock machine version",
      bootstrapped(),
      { ...atBootstrapped, version: 15 },
      "outgrown",
    ],
    [
      "a build that supports the lock machine version",
      bootstrapped({ knownVersion: 15 }),
      { ...atBootstrapped, version: 15 },
      "accept",
    ],
    [
      "a joiner whose build is too old for the lock machine version",
      helloOf(joiningIdentity("n4")),
      { ...atBootstrapped, version: 15 },
      "outgrown",
    ],
    ["another cluster name", bootstrapped({ clusterName: "other" }), atBootstrapped, "wrong-name"],
    ["a HELLO addressed to another member", bootstrapped({ target: "n3" }), atBootstrapped, "wrong-target"],
    [
      "a HELLO addressed to this incarnation",
      bootstrapped({ target: `n1@${incarnationOf("n1")}` }),
      atBootstrapped,
      "accept",
    ],
    [
      "a HELLO addressed to another incarnation of this name",
      bootstrapped({ target: `n1@${incarnationOf("n1", "b")}` }),
      atBootstrapped,
      "other-incarnation",
    ],
    ["another cluster ID", bootstrapped({ clusterId: "d".repeat(32) }), atBootstrapped, "wrong-cluster"],
    [
      "a HELLO from another cluster, addressed to another incarnation",
      bootstrapped({ target: `n1@${incarnationOf("n1", "b")}`, clusterId: "d".repeat(32) }),
      atBootstrapped,
      "wrong-cluster",
    ],
    [
      "a removed initial member that dials another removed incarnation",
      bootstrapped({ target: `n1@${incarnationOf("n1", "b")}` }),
      atLater("n1"),
      "removed",
    ],
    [
      "a different digest when both nodes are new",
      fresh({ digest: "2".repeat(64) }),
      atNew,
      "wrong-founders",
    ],
    [
      "a different digest when one node is bootstrapped",
      bootstrapped({ digest: "2".repeat(64) }),
      atNew,
      "accept",
    ],
    [
      "a different digest when both nodes are bootstrapped",
      bootstrapped({ digest: "2".repeat(64) }),
      atBootstrapped,
      "accept",
    ],
    ["an initial member that crashed mid-bootstrap", fresh(), atBootstrapped, "adopt"],
    ["a wiped initial member", fresh({}, "b"), atBootstrapped, "reinitialised"],
    ["a node waiting to join", helloOf(joiningIdentity("n4")), atBootstrapped, "adopt"],
    ["a wiped initial member waiting to join", helloOf(joiningIdentity("n2")), atBootstrapped, "adopt"],
    ["a joiner that dials a new initial member", helloOf(joiningIdentity("n4")), atNew, "accept"],
    ["a removed initial member", bootstrapped(), atLater("n1", "n3"), "removed"],
    ["an initial member that is still in the configuration", bootstrapped(), atLater("n1", "n2"), "accept"],
    [
      "an initial member before any configuration is known",
      bootstrapped(),
      { ...atLater("n1"), known: undefined },
      "accept",
    ],
    [
      "a member that joined after the known configuration",
      helloOf(joinedIdentity("n4", three, 9)),
      atLater("n1"),
      "accept",
    ],
    [
      "a member that joined at the known configuration's index",
      helloOf(joinedIdentity("n4", three, 8)),
      atLater("n1"),
      "accept",
    ],
    [
      "a member that joined earlier and was removed",
      helloOf(joinedIdentity("n4", three, 7)),
      atLater("n1"),
      "removed",
    ],
    [
      "a member that joined earlier and was replaced by another incarnation",
      helloOf(joinedIdentity("n2", three, 7, "c")),
      atLater("n1", "n2"),
      "removed",
    ],
    [
      "a removed member of another cluster",
      bootstrapped({ clusterId: "d".repeat(32) }),
      atLater("n1"),
      "wrong-cluster",
    ],
    ["a new node with an unknown name", helloOf(newIdentity("n9")), atBootstrapped, "not-a-member"],
    [
      "a new node named after an Object.prototype member",
      helloOf(newIdentity("toString")),
      atBootstrapped,
      "not-a-member",
    ],
    [
      "an unknown incarnation of this cluster",
      bootstrapped({ incarnation: "b".repeat(32) }),
      atBootstrapped,
      "accept",
    ],
    ["an unknown name of this cluster", bootstrapped({ name: "n9" }), atBootstrapped, "accept"],
    [
      "another boot ID that has not been probed yet",
      bootstrapped(),
      { ...atBootstrapped, otherBoot: "unknown" },
      "probe",
    ],
    [
      "another boot ID that is still alive",
      bootstrapped(),
      { ...atBootstrapped, otherBoot: "alive" },
      "duplicate-member",
    ],
    [
      "this node's own incarnation",
      bootstrapped({ name: "n1", incarnation: incarnationOf("n1") }),
      atBootstrapped,
      "duplicate-member",
    ],
    ["a lower step than before", bootstrapped(), { ...atBootstrapped, stepFloor: 6 }, "rolled-back"],
    ["the same step as before", bootstrapped(), { ...atBootstrapped, stepFloor: 5 }, "accept"],
    [
      "a copy of the data directory from before bootstrap",
      fresh({ step: 9 }),
      { ...atBootstrapped, stepFloor: 1 },
      "rolled-back",
    ],
  ])("returns the expected result for %s", (_name, hello, context, expected) => {
    expect(outcome(checkHello(hello, context))).toBe(expected);
  });

  it("runs the checks in the intended order and reports the first failure", () => {
    const wrong: Partial<Hello>[] = [
      { protocolMin: 9, protocolMax: 9 },
      { clusterName: "other" },
      { target: "n3" },
      { clusterId: "d".repeat(32) },
      {},
    ];
    const context: HelloContext = { ...atBootstrapped, otherBoot: "alive", stepFloor: 100 };

    const codes = wrong.map((_, from) =>
      outcome(checkHello(Object.assign({}, bootstrapped(), ...wrong.slice(from)), context)),
    );

    expect(codes).toEqual(["protocol", "wrong-name", "wrong-target", "wrong-cluster", "duplicate-member"]);
  });

  it("suggests a remedy and exits with 70 for lost writes, 72 for removal and 78 otherwise", () => {
    const rejected: [Hello, HelloContext][] = [
      [bootstrapped({ protocolMin: 4, protocolMax: 5 }), atBootstrapped],
      [bootstrapped(), { ...atBootstrapped, version: 15 }],
      [bootstrapped({ clusterName: "other" }), atBootstrapped],
      [bootstrapped({ target: "n3" }), atBootstrapped],
      [bootstrapped({ clusterId: "d".repeat(32) }), atBootstrapped],
      [fresh({ digest: "2".repeat(64) }), atNew],
      [fresh({}, "b"), atBootstrapped],
      [helloOf(newIdentity("n9")), atBootstrapped],
      [bootstrapped(), { ...atBootstrapped, otherBoot: "alive" }],
      [bootstrapped(), { ...atBootstrapped, stepFloor: 6 }],
      [bootstrapped(), atLater("n1", "n3")],
      [bootstrapped({ target: `n1@${incarnationOf("n1", "b")}` }), atBootstrapped],
    ];

    for (const [hello, context] of rejected) {
      const verdict = checkHello(hello, context);
      if (verdict.kind !== "refuse") throw new Error(`${verdict.kind}`);
      const { code, text, exitCode } = verdict.rejection;
      expect(text).toMatch(/holdfast (server|config check|init|cluster|--version)/);
      expect(text).not.toMatch(/undefined|\(\)/);
      expect(exitCode).toBe(code === "rolled-back" ? 70 : code === "removed" ? 72 : 78);
      expect(decodeRejection(encodeRejection(verdict.rejection))).toEqual(verdict.rejection);
    }
  });

  it.each([
    [["n1", "n3"], "it was removed", "--id n2"],
    // The removed member would displace its own replacement by rejoining under the old name.
    [["n1", "n2"], "another node has replaced it as n2", "--id NEW-NAME"],
  ])("tells a removed member how to rejoin when the members are %j", (members, why, command) => {
    const verdict = checkHello(helloOf(joinedIdentity("n2", three, 7, "c")), atLater(...members));

    expect(verdict).toMatchObject({ rejection: { code: "removed", text: expect.stringContaining(why) } });
    expect(verdict).toMatchObject({ rejection: { text: expect.stringContaining(command) } });
  });
});

describe("HELLO encoding", () => {
  it("round-trips exactly", () => {
    for (const hello of [
      bootstrapped(),
      fresh(),
      bootstrapped({ step: Number.MAX_SAFE_INTEGER, target: "n".repeat(64) }),
      bootstrapped({ known: knownOf(9, "n1", "n2") }),
      helloOf(joiningIdentity("n4")),
      helloOf(joinedIdentity("n4", three, 12)),
    ]) {
      expect(decodeHello(encodeHello(hello))).toStrictEqual(hello);
    }
  });

  it("drops an invalid member address instead of rejecting the HELLO and isolating a healthy peer", () => {
    for (const peer of ["h", "node\u20134:7410", "h".repeat(300)]) {
      const members = [{ id: `n2@${incarnationOf("n2")}`, peer }];

      const decoded = decodeHello(encodeHello(bootstrapped({ known: { index: 9, members } })));

      expect(decoded).toMatchObject({ known: { index: 9, members: [{ ...members[0], peer: undefined }] } });
    }
  });

  it("decodes only the protocol range and ignores the rest if no protocol version is shared", () => {
    const bytes = packr.pack(["holdfast-peer", 4, 7, { future: true }.future]);

    expect(decodeHello(bytes)).toEqual({ protocolMin: 4, protocolMax: 7 });
  });

  const fields = [
    "holdfast-peer",
    3,
    3,
    "test",
    digest,
    "n2",
    incarnationOf("n2"),
    "founded",
    clusterIdA,
    [
      ["n1", incarnationOf("n1")],
      ["n2", incarnationOf("n2")],
    ],
    "boot",
    0,
    "n1",
    0,
    [
      7,
      [
        [`n1@${incarnationOf("n1")}`, "h:1"],
        [`n2@${incarnationOf("n2")}`, null],
      ],
    ],
    "127.0.0.1:7410",
    "[::1]:7400",
    1,
    0,
  ];
  const roster = (...pairs: unknown[]): [number, unknown] => [9, pairs];

  it.each<[string, [number, unknown]]>([
    ["a wrong magic string", [0, "holdfast"]],
    ["a protocol of 0", [1, 0]],
    ["an empty protocol range", [1, 4]],
    ["an empty cluster name", [3, ""]],
    ["a cluster name with a line break", [3, "a\nb"]],
    ["a long cluster name", [3, "a".repeat(257)]],
    ["a short digest", [4, "1"]],
    ["a name with @", [5, "a@b"]],
    ["a name with a space", [5, "a b"]],
    ["a long name", [5, "a".repeat(65)]],
    ["an uppercase incarnation", [6, "A".repeat(32)]],
    ["an unknown state", [7, "removed"]],
    ["a joining node with a cluster ID", [7, "joining"]],
    ["a new node with a cluster ID", [7, "new"]],
    ["a bootstrapped node without a cluster ID", [8, null]],
    ["a bootstrapped node without initial members", [9, null]],
    ["initial members that are not pairs", roster("n1")],
    ["unsorted initial members", roster(["n2", incarnationOf("n2")], ["n1", incarnationOf("n1")])],
    ["a duplicate initial member", roster(["n1", incarnationOf("n1")], ["n1", incarnationOf("n1")])],
    ["an empty list of initial members", roster()],
    [
      "too many initial members",
      roster(...Array.from({ length: 65 }, (_, i) => [`n${String(i).padStart(3, "0")}`, incarnationOf("x")])),
    ],
    ["a binary boot ID", [10, new Uint8Array(4)]],
    ["a negative step", [11, -1]],
    ["a fractional step", [11, 0.5]],
    ["a numeric target", [12, 5]],
    ["a target with an empty incarnation", [12, "n1@"]],
    ["a member without `since`", [13, null]],
    ["a negative `since`", [13, -1]],
    ["known members that are not a pair", [14, [7]]],
    ["known members without a list", [14, [7, 1]]],
    ["a known member without an incarnation", [14, [7, [["n1", "h:1"]]]]],
    [
      "too many known members",
      [14, [7, Array.from({ length: 33 }, () => [`n1@${incarnationOf("n1")}`, "h:1"])]],
    ],
    ["an invalid peer address", [15, "here"]],
    ["an HTTP address with a space", [16, "a b:1"]],
    ["a lock machine version of 0", [17, 0]],
    ["a negative revision", [18, -1]],
  ])("rejects %s", (_name, [at, value]) => {
    const changed: unknown[] = [...fields];
    changed[at] = value;

    expect(decodeHello(packr.pack(fields))).toMatchObject({ name: "n2" });
    expect(() => decodeHello(packr.pack(changed))).toThrow(DecodeError);
  });

  it("ignores extra fields from a newer build with the same protocol", () => {
    expect(decodeHello(packr.pack([...fields, 0, 0, 0, null, "more"]))).toEqual(
      decodeHello(packr.pack(fields)),
    );
  });

  it("is decoded without the trailing fields, so that the first release learns why it is rejected", () => {
    const hello = decodeHello(packr.pack([...fields.slice(0, 17), 1])) as Hello;

    expect(checkHello(hello, atBootstrapped)).toMatchInlineSnapshot(`
      {
        "kind": "refuse",
        "rejection": {
          "code": "outgrown",
          "exitCode": 78,
          "text": "n2 runs a release before 0.8.0, which cannot share a cluster with the release of n1. Its data is intact. Either roll the cluster to 0.8.0 first, or stop all nodes and start them on the new release; check with: holdfast --version",
        },
      }
    `);
    expect(() => decodeHello(packr.pack(fields.slice(0, 17)))).toThrow(DecodeError);
  });

  it("either decodes or throws DecodeError for each of 20,000 fuzzed HELLOs and rejections", () => {
    const good = [
      Uint8Array.from(encodeHello(bootstrapped())),
      Uint8Array.from(encodeRejection(createRejection("protocol", "x"))),
    ];
    const hostile = fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      fc
        .tuple(fc.nat(1), fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 }))
        .map(([which, writes]) => {
          const copy = (good[which] as Uint8Array).slice();
          for (const [at, byte] of writes) copy[at % copy.length] = byte;
          return copy;
        }),
    );
    fc.assert(
      fc.property(hostile, (bytes) => {
        for (const decode of [decodeHello, decodeRejection]) {
          try {
            decode(bytes);
          } catch (error) {
            if (!(error instanceof DecodeError)) throw error;
          }
        }
      }),
      { numRuns: scaled(20_000) },
    );
  });

  it("keeps the message of a rejection with an unknown code from a newer build", () => {
    const bytes = packr.pack(["too-young", "come back later"]);

    expect(decodeRejection(bytes)).toEqual({ code: "protocol", text: "come back later", exitCode: 78 });
  });

  it("strips terminal control characters from a rejection message", () => {
    const { text } = decodeRejection(encodeRejection(createRejection("protocol", "a\u001b[2Jb\nc")));

    expect(text).toBe("a [2Jb c");
  });
});

describe("per-member boot tracking", () => {
  it("compares storage step counters only across restarts, because HELLOs from one process may be reordered", () => {
    const memory = new MemberMemory();
    memory.record("n2@x", "first", 10);
    memory.record("n2@x", "first", 9);

    expect(memory.stepFloor("n2@x", "first")).toBe(0);
    expect(memory.stepFloor("n2@x", "second")).toBe(10);
    expect(memory.stepFloor("n2@y", "second")).toBe(0);
  });

  it("reports each new boot of a known member once", () => {
    const memory = new MemberMemory();

    const seen = ["a", "a", "b", "a", "b", "c"].map((boot) => memory.record("n2@x", boot, 1));

    expect(seen).toEqual([false, false, true, false, false, true]);
  });

  it("keeps the highest step even after evicting old boots", () => {
    const memory = new MemberMemory();
    memory.record("n2@x", "boot", 1000);
    for (let i = 0; i < 100; i++) memory.record("n2@x", `boot-${i}`, i);

    expect(memory.stepFloor("n2@x", "last")).toBe(1000);
  });
});

describe("a rejection received from a peer", () => {
  const alone = { isMember: true, others: ["n2"], knowsLeader: false, code: "wrong-cluster" } as const;

  it("is fatal if this node is not yet a member, was rolled back or is a duplicate", () => {
    const weight = new RejectionPolicy();

    expect(weight.classify({ ...alone, from: "n2", isMember: false })).toBe("final");
    expect(weight.classify({ ...alone, from: "n2", code: "rolled-back", knowsLeader: true })).toBe("final");
    expect(weight.classify({ ...alone, from: "n2", code: "duplicate-member", knowsLeader: true })).toBe(
      "final",
    );
  });

  it("is only a warning if it was meant for another incarnation at this address", () => {
    const weight = new RejectionPolicy();

    expect(weight.classify({ ...alone, from: "n2", code: "other-incarnation" })).toBe("warn");
  });

  it("is fatal for other reasons only if a majority of peers reject this node and no leader is known", () => {
    const weight = new RejectionPolicy();
    const soft = { ...alone, others: ["n2", "n3", "n4", "n5"] };

    expect(weight.classify({ ...soft, from: "n2" })).toBe("warn");
    expect(weight.classify({ ...soft, from: "n2" })).toBe("warn");
    expect(weight.classify({ ...soft, from: "stranger" })).toBe("warn");
    expect(weight.classify({ ...soft, from: "n3", code: "protocol" })).toBe("warn");
    expect(weight.classify({ ...soft, from: "n4" })).toBe("warn");
    weight.clear("n4");
    expect(weight.classify({ ...soft, from: "n5" })).toBe("warn");
    expect(weight.classify({ ...soft, from: "n3", knowsLeader: true })).toBe("warn");
    expect(weight.classify({ ...soft, from: "n3" })).toBe("final");
  });

  it("is fatal if that peer is the only other member", () => {
    expect(new RejectionPolicy().classify({ ...alone, from: "n2" })).toBe("final");
  });
});

const packr = new Packr({ useRecords: false });
