import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { defaultSettings, settingNames } from "../../../src/core/locks/settings.ts";
import { hostNamesOf, isHostOrAlias } from "../../../src/server/config/address.ts";
import { parseClusterFile } from "../../../src/server/config/cluster-file.ts";
import { ConfigError, formatProblem } from "../../../src/server/config/problems.ts";
import { environmentName, fields, fileSettingNames } from "../../../src/server/config/schema.ts";
import { defaultNode, defaultTiming } from "../../../src/server/config/types.ts";

interface Extra {
  readonly environment?: Readonly<Record<string, string>>;
  readonly flags?: Readonly<Record<string, string>>;
}

function parse(text: string, { environment = {}, flags = {} }: Extra = {}) {
  return parseClusterFile({ file: "c.yaml", text, environment, flags: new Map(Object.entries(flags)) });
}

/** Returns every validation error, formatted as it is printed. */
function problemsOf(text: string, extra: Extra = {}): readonly string[] {
  try {
    parse(text, extra);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map(formatProblem);
  }
}

const members = "members:\n  - { id: n1, peer: 127.0.0.1:7410, http: 127.0.0.1:7400 }\n";
const base = `clusterName: c\n${members}`;

const lines = `clusterName: c
members:
  - id: n1
    peer: 127.0.0.1:7410
    http: 127.0.0.1:7400
timing:
  tickMs: 50
  heartbeatMs: 100
`;

test.each([
  ["before a member", "  - id", "\t- id", ["3:1"]],
  ["after the dash", "- id", "-\tid", ["3:4"]],
  ["inside a member", "    peer", "\t\tpeer", ["4:1"]],
  ["after spaces", "    peer", "  \tpeer", ["4:1"]],
  ["inside a section", "  tickMs", "\ttickMs", ["7:1"]],
  ["on every line", /^ +/gm, "\t", ["3:1", "4:1", "5:1", "7:1", "8:1"]],
] as const)(
  "a tab %s in a cluster file is reported without follow-on errors",
  (_, original, replacement, positions) => {
    const expected = positions.map(
      (position) => `c.yaml:${position}: tabs are not allowed as indentation: use spaces`,
    );
    const text = lines.replace(original, replacement);

    expect(problemsOf(lines)).toEqual([]);
    expect(problemsOf(text)).toEqual(expected);
    // Errors that do not result from the tabs are still reported.
    const flags = { "timing.tickMs": "soon" };
    expect(problemsOf(`clusterName: d\n${text}`, { flags })).toEqual([
      expect.stringMatching(/^c\.yaml:2:1: map keys must be unique/),
      ...expected.map((line) => line.replace(/\d+/, (at) => String(Number(at) + 1))),
      expect.stringMatching(/^flag --set timing\.tickMs/),
    ]);
  },
);

describe("a valid cluster file", () => {
  test("gets the default for every omitted key", () => {
    const { config, warnings, origins } = parse(base);

    expect(config).toEqual({
      clusterName: "c",
      members: [
        { id: "n1", peer: { host: "127.0.0.1", port: 7410 }, http: { host: "127.0.0.1", port: 7400 } },
      ],
      timing: defaultTiming,
      settings: defaultSettings,
      node: defaultNode,
      listen: { http: undefined, peer: undefined },
      security: { open: false, hosts: [], tls: undefined, plain: false, anonymous: undefined, issuers: [] },
    });
    expect(warnings).toEqual([]);
    expect(origins.get("clusterName")).toEqual({ kind: "file", file: "c.yaml", line: 1, column: 14 });
    expect(origins.get("timing.tickMs")).toEqual({ kind: "default" });
  });

  test("is provided as cluster.example.yaml, whose values match the defaults", () => {
    const text = readFileSync(new URL("../../../cluster.example.yaml", import.meta.url), "utf8");
    const { config, warnings, origins } = parse(text);

    expect(warnings).toEqual([]);
    expect(config.members.map(({ id, http, peer }) => [id, http.port, peer.port])).toEqual([
      ["n1", 7400, 7410],
      ["n2", 7401, 7411],
      ["n3", 7402, 7412],
    ]);
    expect(config).toMatchObject({ timing: defaultTiming, settings: defaultSettings, node: defaultNode });
    const written = fields.filter(({ path }) => origins.get(path)?.kind === "file").map(({ path }) => path);
    expect(fields.map(({ path }) => path).filter((path) => !written.includes(path))).toEqual([
      "timing.earlySuspicion",
      "listen.http",
      "listen.peer",
      "security.tls",
      "security.memberIdentity",
      "security.plain",
      "security.anonymous",
      "security.open",
      "security.hosts",
    ]);
  });

  test.each([
    ["{}", true],
    ["{ electionTimeoutMs: 750 }", true],
    ["{ earlySuspicion: false }", false],
    ["{ electionTimeoutMs: 2000 }", false],
    ["{ electionTimeoutMs: 2000, earlySuspicion: true }", true],
  ])("with timing %s sets earlySuspicion to %s", (timing, expected) => {
    expect(parse(`${base}timing: ${timing}\n`).config.timing.earlySuspicion).toBe(expected);
  });

  test("derives electionTimeoutMaxMs from electionTimeoutMs", () => {
    const { config } = parse(`${base}timing: { electionTimeoutMs: 1000 }\n`);

    expect(config.settings.electionTimeoutMaxMs).toBe(2000);
  });

  test("may quote numbers and booleans", () => {
    const text = `${base}timing: { tickMs: "50" }\nsecurity: { open: "true" }\n`;

    const { config } = parse(text);

    expect(config.timing.tickMs).toBe(50);
    expect(config.security.open).toBe(true);
  });

  test("may use optional YAML syntax", () => {
    expect(problemsOf(`${base}timing:\nnode: {}\n# end\n`)).toEqual([]);
    expect(problemsOf(`${base}timing: { tickMs: &t 100, heartbeatMs: *t }\n`)).not.toEqual([]);
    expect(parse(`${base}timing: { tickMs: &t 50, heartbeatMs: *t }\n`).config.timing.heartbeatMs).toBe(50);
    const json = JSON.stringify({
      clusterName: "c",
      members: [{ id: "n1", peer: "[::1]:1", http: "[::1]:2" }],
    });
    expect(parse(json).config.members[0]?.peer).toEqual({ host: "::1", port: 1 });
  });

  test("adds every client-facing host that it lists to the allowed hosts", () => {
    const named = `clusterName: c\nmembers:\n  - { id: a, peer: p.example:1, http: A.example:2 }\n`;
    const more = `listen: { http: 0.0.0.0:80 }\nsecurity: { open: true, hosts: "lb.example, Locks" }\n`;

    const { config } = parse(named + more);

    expect(config.security.hosts).toEqual(["lb.example", "Locks"]);
    expect([...hostNamesOf(config)]).toEqual(["a.example", "0.0.0.0", "lb.example", "locks"]);
  });

  test("warns about an unsecured public address and an even number of members", () => {
    const two = `clusterName: c\nmembers:\n  - { id: a, peer: a.example:1, http: a.example:2 }\n  - { id: b, peer: 127.0.0.1:3, http: 127.0.0.1:4 }\n`;
    const { warnings } = parse(`${two}security: { open: true }\n`);

    expect(warnings).toHaveLength(2);
    expect(warnings[0]).toMatchInlineSnapshot(
      `"security.open is true: a.example:1, a.example:2 can be reached without encryption or without a token"`,
    );
    expect(warnings[1]).toMatchInlineSnapshot(
      `"a 2-member cluster tolerates no more failures (0) than a 1-member cluster: use an odd number of members"`,
    );
  });
});

describe("cluster file errors", () => {
  const cases: readonly (readonly [name: string, text: string, problems: readonly RegExp[]])[] = [
    [
      "an empty file",
      "",
      [/^c\.yaml:1:1: clusterName is missing: add it$/, /^c\.yaml:1:1: members is missing: list the/],
    ],
    [
      "a top level that is not a map",
      "- a\n",
      [/^c\.yaml:1:1: the file must be a map, got a list/, /clusterName is missing/, /members is missing/],
    ],
    [
      "a misspelled key",
      `${base}tming: {}\n`,
      [/^c\.yaml:4:1: tming is an unknown key: did you mean timing\?$/],
    ],
    [
      "a misspelled nested key",
      `${base}timing: { tikMs: 1 }\n`,
      [/^c\.yaml:4:11: timing\.tikMs is an unknown key: did you mean tickMs\?$/],
    ],
    [
      "an unknown key with no close match",
      `${base}node: { colour: 1 }\n`,
      [/^c\.yaml:4:9: node\.colour is an unknown key: valid keys: bodyBytes, batchBytes/],
    ],
    [
      "a duplicate key",
      `${base}clusterName: d\n`,
      [/^c\.yaml:4:1: map keys must be unique: remove the duplicate key$/],
    ],
    [
      "a derived setting",
      `${base}settings: { electionTimeoutMaxMs: 1 }\n`,
      [
        /^c\.yaml:4:13: settings\.electionTimeoutMaxMs cannot be set: remove it; it is always twice timing\.electionTimeoutMs$/,
      ],
    ],
    [
      "a duration instead of a number",
      `${base}settings: { defaultTtlMs: 20s }\n`,
      [/^c\.yaml:4:27: .* got the string "20s": use 20000$/],
    ],
    [
      "a fractional number",
      `${base}timing: { tickMs: 0.5 }\n`,
      [/^c\.yaml:4:19: .* must be a whole number of milliseconds, got 0\.5/],
    ],
    [
      "a number out of range",
      `${base}settings: { lockDelayMs: 60001 }\n`,
      [/^c\.yaml:4:26: settings\.lockDelayMs must be between 0 and 60000 milliseconds, got 60001/],
    ],
    ["a negative number", `${base}node: { connections: -1 }\n`, [/^c\.yaml:4:22: .* between 1 and/]],
    ["an infinite number", `${base}node: { logBytes: .inf }\n`, [/must be a whole number of bytes/]],
    [
      "a map instead of a number",
      `${base}timing: { tickMs: {} }\n`,
      [/^c\.yaml:4:19: timing\.tickMs must be a scalar, got a map/],
    ],
    [
      "a scalar instead of a map",
      `${base}timing: 50\n`,
      [/^c\.yaml:4:9: timing must be a map, got a single value: nest keys under it/],
    ],
    [
      "a key without a value",
      `${base}timing:\n  tickMs:\n`,
      [/^c\.yaml:5:\d+: timing\.tickMs has no value: set a value or remove the key$/],
    ],
    [
      '"yes" instead of true',
      `${base}security: { open: yes }\n`,
      [/^c\.yaml:4:19: security\.open must be true or false, got the string "yes"/],
    ],
    [
      "a number as the cluster name",
      `clusterName: 7\n${members}`,
      [/^c\.yaml:1:14: clusterName must be a string, got the number 7: put it in quotes: "7"$/],
    ],
    ...["07", "1.10", "1e3", "0x1F", "True"].map((name): [string, string, RegExp[]] => [
      `unquoted ${name} as the cluster name`,
      `clusterName: ${name}\n${members}`,
      [new RegExp(`put it in quotes: "${name}"$`)],
    ]),
    [
      "a name with a space",
      `clusterName: a b\n${members}`,
      [/^c\.yaml:1:14: clusterName must be a name, got the string "a b": use 1 to 64/],
    ],
    [
      "members as a map",
      "clusterName: c\nmembers: { id: n1 }\n",
      [/^c\.yaml:2:10: members must be a list, got a map: start each item/],
    ],
    [
      "an empty member list",
      "clusterName: c\nmembers: []\n",
      [/^c\.yaml:2:10: members must have 1 to 15 entries, got 0/],
    ],
    [
      "a member without its addresses",
      "clusterName: c\nmembers:\n  - id: n1\n",
      [
        /^c\.yaml:3:5: members\[0\]\.peer is missing: add it, such as peer/,
        /^c\.yaml:3:5: members\[0\]\.http is missing/,
      ],
    ],
    [
      "a member with an unknown key",
      `${base.trimEnd()}\n  - { id: n2, peer: 127.0.0.1:1, http: 127.0.0.1:2, htpp: x }\n`,
      [/^c\.yaml:4:53: members\[1\]\.htpp is an unknown key: did you mean http\?$/],
    ],
    [
      "a member ID with a slash",
      "clusterName: c\nmembers:\n  - { id: a/b, peer: 127.0.0.1:1, http: 127.0.0.1:2 }\n",
      [/^c\.yaml:3:11: members\[0\]\.id must be a name, got the string "a\/b"/],
    ],
    [
      "a member ID that is too long",
      `clusterName: c\nmembers:\n  - { id: ${"a".repeat(65)}, peer: 127.0.0.1:1, http: 127.0.0.1:2 }\n`,
      [/^c\.yaml:3:11: members\[0\]\.id must be a name/],
    ],
    [
      "a malformed address",
      "clusterName: c\nmembers:\n  - { id: a, peer: 127.0.0.1, http: http://127.0.0.1:2 }\n",
      [
        /^c\.yaml:3:20: members\[0\]\.peer must be an address, got the string "127\.0\.0\.1": use host:port, such as 127\.0\.0\.1:7400$/,
        /^c\.yaml:3:37: members\[0\]\.http .* use 127\.0\.0\.1:2 without http/,
      ],
    ],
    [
      "a duplicate member ID",
      `${base}  - { id: n1, peer: 127.0.0.1:1, http: 127.0.0.1:2 }\n`,
      [
        /^c\.yaml:4:11: members\[1\]\.id is n1, which is already used by members\[0\]: give each member a unique id/,
      ],
    ],
    [
      "an address shared by two members",
      `${base}  - { id: n2, peer: 127.0.0.1:7400, http: 127.0.0.1:2 }\n`,
      [/^c\.yaml:4:21: members\[1\]\.peer is 127\.0\.0\.1:7400, which is already used by members\[0\]\.http/],
    ],
    [
      "the same address for peer and http",
      "clusterName: c\nmembers:\n  - { id: a, peer: 127.0.0.1:1, http: 127.0.0.1:1 }\n",
      [/members\[0\]\.http is 127\.0\.0\.1:1, which is already used by members\[0\]\.peer/],
    ],
    [
      "a wildcard as a member's address",
      "clusterName: c\nmembers:\n  - { id: a, peer: 0.0.0.0:1, http: 127.0.0.1:2 }\nsecurity: { open: true }\n",
      [
        /^c\.yaml:3:20: members\[0\]\.peer is 0\.0\.0\.0:1, a wildcard address that cannot be dialed: .* under listen$/,
      ],
    ],
    [
      "an unsecured public address",
      "clusterName: c\nmembers:\n  - { id: a, peer: 10.0.0.1:1, http: 127.0.0.1:2 }\nlisten:\n  http: 0.0.0.0:2\n",
      [
        /^c\.yaml:3:20: members\[0\]\.peer is 10\.0\.0\.1:1, which other hosts may reach without TLS or without a token: .*open: true/,
        /^c\.yaml:5:9: listen\.http is 0\.0\.0\.0:2, which other hosts/,
      ],
    ],
    [
      "a heartbeat that is not a multiple of the tick",
      `${base}timing: { heartbeatMs: 120 }\n`,
      [/^c\.yaml:4:24: timing\.heartbeatMs must be a multiple of tickMs \(50\), got 120: use 100$/],
    ],
    [
      "an election timeout that is too short",
      `${base}timing: { electionTimeoutMs: 200 }\n`,
      [
        /^c\.yaml:4:30: timing\.electionTimeoutMs must be more than twice heartbeatMs \(100\), got 200: use 250 or more, so that .*election$/,
      ],
    ],
    [
      "a tick that divides neither the heartbeat nor the election timeout",
      `${base}timing: { tickMs: 60 }\n`,
      [
        /^c\.yaml:4:19: timing\.heartbeatMs must be a multiple of tickMs \(60\)/,
        /^c\.yaml:4:19: timing\.electionTimeoutMs must be a multiple/,
      ],
    ],
    [
      "a default TTL above the maximum",
      `${base}settings: { ttlMsMax: 10000 }\n`,
      [/^c\.yaml:4:23: settings\.defaultTtlMs must not exceed settings\.ttlMsMax \(10000\), got 15000/],
    ],
    [
      "a batch size limit below the body size limit",
      `${base}node: { batchBytes: 2048 }\n`,
      [/node\.bodyBytes must not exceed node\.batchBytes \(2048\), got 65536/],
    ],
    ["two YAML documents", `${base}---\nx: 1\n`, [/^c\.yaml:\d+:\d+: .*fix the YAML syntax$/]],
    ["invalid YAML", "clusterName: [c\n", [/^c\.yaml:\d+:\d+: .*: fix the YAML syntax$/]],
    [
      "an unknown YAML tag",
      `${base}timing: { tickMs: !secret 50 }\n`,
      [/^c\.yaml:4:19: .*tag.*fix the YAML/i],
    ],
  ];

  test.each(cases)("report the position, the problem and the fix: %s", (_name, text, problems) => {
    const found = problemsOf(text);

    for (const problem of problems)
      expect(
        found.some((line) => problem.test(line)),
        found.join("\n"),
      ).toBe(true);
  });

  test("are all reported in file order", () => {
    const text = `clusterName: a b\nmembers:\n  - { id: n1, peer: x, http: 127.0.0.1:1 }\nnode: { a: 1 }\ntiming:\n  tickMs: x\n`;

    const lines = problemsOf(text).map((line) => line.split(": ")[0]);

    expect(lines).toEqual(["c.yaml:1:14", "c.yaml:3:21", "c.yaml:4:9", "c.yaml:6:11"]);
  });
});

describe("a cluster with non-loopback addresses", () => {
  const publicCluster = "clusterName: c\nmembers:\n  - { id: a, peer: 10.0.0.1:1, http: 10.0.0.1:2 }\n";
  const isValid = (security: string): boolean => {
    try {
      return parse(`${publicCluster}security: { ${security} }\n`).warnings.length === 0;
    } catch {
      return false;
    }
  };

  test("requires TLS and allows anonymous clients at most read access", () => {
    expect(isValid("tls: tls")).toBe(true);
    expect(isValid("tls: tls, anonymous: read")).toBe(true);
    expect(isValid("hosts: lb.example")).toBe(false);
    expect(isValid("tls: tls, anonymous: acquire")).toBe(false);
    expect(isValid("tls: tls, plain: true")).toBe(false);
  });

  test("resolves the certificate directory relative to the cluster file", () => {
    const { config } = parseClusterFile({
      file: "/etc/holdfast/c.yaml",
      text: `${publicCluster}security: { tls: ../tls }\n`,
      environment: {},
      flags: new Map(),
    });

    expect(config.security.tls).toBe("/etc/tls");
  });
});

describe("config overrides from the environment and flags", () => {
  test("apply in the order default < file < environment < flag", () => {
    const name = "HOLDFAST_TIMING_ELECTION_TIMEOUT_MS";
    const file = `${base}timing: { electionTimeoutMs: 800 }\n`;
    const value = (text: string, extra: Extra) => parse(text, extra).config.timing.electionTimeoutMs;
    const flags = { "timing.electionTimeoutMs": "1000" };

    expect(value(base, {})).toBe(750);
    expect(value(file, {})).toBe(800);
    expect(value(base, { environment: { [name]: "900" } })).toBe(900);
    expect(value(file, { environment: { [name]: "900" } })).toBe(900);
    expect(value(file, { environment: { [name]: "900" }, flags })).toBe(1000);
    expect(value(file, { environment: { [name]: "" } })).toBe(800);
    expect(parse(file, { environment: { [name]: "900" } }).origins.get("timing.electionTimeoutMs")).toEqual({
      kind: "environment",
      name,
    });
  });

  test("provide a working environment variable for every key", () => {
    expect(environmentName("settings.lockDelayMs")).toBe("HOLDFAST_SETTINGS_LOCK_DELAY_MS");
    expect(environmentName("node.logBytes")).toBe("HOLDFAST_NODE_LOG_BYTES");
    expect(environmentName("listen.http")).toBe("HOLDFAST_LISTEN_HTTP");
    const environment: Record<string, string> = {};
    fields.forEach(({ path, type }, index) => {
      const plain =
        type.kind === "integer" ? String(type.fallback) : type.kind === "boolean" ? "true" : "other";
      const word = type.kind === "word" ? (type.words[0] ?? "") : plain;
      environment[environmentName(path)] = type.kind === "address" ? `127.0.0.1:${index + 1}` : word;
    });
    environment["HOLDFAST_SECURITY_MEMBER_IDENTITY"] = "dns:{id}.locks.example";

    const { config, origins, warnings } = parse(base, { environment });

    expect(fields.filter(({ path }) => origins.get(path)?.kind !== "environment")).toEqual([]);
    expect(config).toMatchObject({ clusterName: "other", security: { open: true } });
    expect(config.listen.http).toEqual({
      host: "127.0.0.1",
      port: fields.findIndex(({ path }) => path === "listen.http") + 1,
    });
    expect(warnings).toEqual([]);
  });

  test("name the variable or flag that has an invalid value", () => {
    const environment = {
      HOLDFAST_NODE_LOG_BYTES: "1GB",
      HOLDFAST_SECURITY_OPEN: "1",
      HOLDFAST_LISTEN_HTTP: "7400",
    };
    const flags = { "timing.tickMs": "5s", "timing.ticMs": "50" };

    expect(problemsOf(base, { environment, flags })).toEqual([
      expect.stringMatching(
        /^flag --set timing\.tickMs: timing\.tickMs must be a whole number .*: use 5000$/,
      ),
      expect.stringMatching(
        /^environment HOLDFAST_NODE_LOG_BYTES: node\.logBytes must be a whole number of bytes/,
      ),
      expect.stringMatching(/^environment HOLDFAST_LISTEN_HTTP: listen\.http must be an address/),
      expect.stringMatching(/^environment HOLDFAST_SECURITY_OPEN: security\.open must be true or false/),
      expect.stringMatching(
        /^flag --set timing\.ticMs: timing\.ticMs is not a cluster file key: did you mean timing\.tickMs\?$/,
      ),
    ]);
  });

  test("attribute a cross-key constraint violation to the variable that caused it", () => {
    const [problem] = problemsOf(base, { environment: { HOLDFAST_TIMING_HEARTBEAT_MS: "500" } });

    expect(problem).toMatchInlineSnapshot(
      `"environment HOLDFAST_TIMING_HEARTBEAT_MS: timing.electionTimeoutMs must be more than twice heartbeatMs (500), got 750: use 1050 or more, so that two lost heartbeats do not trigger an election"`,
    );
  });

  test("warn about a misspelled variable and ignore unrelated variables", () => {
    const environment = {
      HOLDFAST_TIMING_TIK_MS: "50",
      HOLDFAST_SESSION: "x",
      HOLDFAST_PORT: "tcp://10.0.0.1",
    };

    const { warnings } = parse(base, { environment });

    expect(warnings).toMatchInlineSnapshot(`
      [
        "HOLDFAST_TIMING_TIK_MS is unknown and has no effect: did you mean HOLDFAST_TIMING_TICK_MS?",
      ]
    `);
  });

  test("can supply a cluster name that the file omits", () => {
    const { config } = parse(members, { environment: { HOLDFAST_CLUSTER_NAME: "prod" } });

    expect(config.clusterName).toBe("prod");
  });
});

test("every replicated setting has a cluster file key, except electionTimeoutMaxMs, which is derived", () => {
  expect([...fileSettingNames, "electionTimeoutMaxMs"].sort()).toEqual([...settingNames].sort());
  const inFile = fields.flatMap(({ path }) => (path.startsWith("settings.") ? [path.slice(9)] : []));
  expect(inFile.sort()).toEqual([...fileSettingNames].sort());
});

test("every config default is within its bounds", () => {
  for (const { path, type } of fields) {
    if (type.kind !== "integer") continue;
    expect(type.fallback, path).toBeGreaterThanOrEqual(type.min);
    expect(type.fallback, path).toBeLessThanOrEqual(type.max);
  }
});

test("isFormOf accepts the Kubernetes DNS forms of a host name and rejects other suffixes", () => {
  const pod = "holdfast-0.holdfast";
  const forms = ["", ".shop.svc", ".shop.svc.cluster.local", ".svc"];
  const foreign = [
    ".evil",
    ".shop",
    ".evil.example",
    ".shop.svc.evil.example",
    "x.shop.svc",
    ".a.b.svc",
    ".cluster.local",
  ];

  expect(forms.filter((end) => !isHostOrAlias(pod + end, pod))).toEqual([]);
  expect(foreign.filter((end) => isHostOrAlias(pod + end, pod))).toEqual([]);
  expect(isHostOrAlias(`${pod}.shop.svc.cluster.local`, `${pod}.shop.svc`)).toBe(true);
  expect(isHostOrAlias(".svc", "")).toBe(false);
});

test.each([
  ["node: { memoryBytes: 512 }", /node\.memoryBytes.*must be at least/],
  ["node: { historyBytes: 512 }", /node\.historyBytes.*must be at least/],
  ["listen: { http: 127.0.0.1:7400, peer: 127.0.0.1:7400 }", /listen\.peer.*already used by listen\.http/],
])("a cluster file with %s is rejected", (line, problem) => {
  expect(problemsOf(`${base}${line}\n`)).toEqual([expect.stringMatching(problem)]);
});
