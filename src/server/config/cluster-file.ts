/**
 * Builds a `ClusterConfig` from a cluster file, the environment and flags, filling in defaults. Precedence:
 * default < file < environment < flag. Rejects unknown keys. Reports all problems together, each with its
 * location, cause and fix. Never writes files or contacts a running cluster.
 */
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { HostPort } from "../../base/host-port.ts";
import { decodeUtf8 } from "../../base/utf8.ts";
import { closest } from "./closest.ts";
import { type IssuerSource, readIssuers } from "./issuers.ts";
import { ConfigError, type ConfigProblem, type Origin } from "./problems.ts";
import { checkRelations } from "./relations.ts";
import {
  derivedSetting,
  environmentName,
  type Field,
  fields,
  groupNames,
  keysOf,
  membersMax,
  splitPath,
} from "./schema.ts";
import { type ClusterConfig, defaultTiming, type IssuerConfig, type MemberConfig } from "./types.ts";
import { type FieldValue, readValue, type ValueParseResult } from "./values.ts";
import { type YamlMap, YamlReader, type YamlValue } from "./yaml-source.ts";

/** The inputs from which a configuration is built. */
export interface ConfigSources {
  /** The file name to use in error messages. */
  readonly file: string;
  readonly text: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The unparsed values of `--set PATH=VALUE`, by path. */
  readonly flags: ReadonlyMap<string, string>;
  /** Accepts reachable addresses without security, for the command that creates the files that security needs. */
  readonly mayBeExposed?: boolean;
}

export interface LoadedConfig {
  readonly config: ClusterConfig;
  /** Non-fatal warnings to show to the operator. */
  readonly warnings: readonly string[];
  /** The values by path. `origins` has the same keys. */
  readonly values: ReadonlyMap<string, FieldValue>;
  readonly origins: ReadonlyMap<string, Origin>;
}

const fileBytesMax = 1_048_576;

/** Reads and parses the file at `path`. Throws a ConfigError that lists every problem. */
export function loadClusterFile(path: string, sources: Omit<ConfigSources, "file" | "text">): LoadedConfig {
  return parseClusterFile({ ...sources, file: path, text: readText(path) });
}

/** Parses a configuration without doing I/O. Throws a ConfigError that lists every problem. */
export function parseClusterFile(sources: ConfigSources): LoadedConfig {
  const derived = { what: "cannot be set", right: "remove it; it is always twice timing.electionTimeoutMs" };
  const mistakes = { [`settings.${derivedSetting}`]: derived };
  const reader = new YamlReader({ ...sources, topKeys: keysOf(""), mistakes });
  const builder = new ConfigBuilder(reader, sources);
  builder.readFields();
  const members = builder.readMembers();
  builder.checkFlags();
  if (reader.problems.length > 0) throw toConfigError(reader.problems);
  const config = builder.build(members);
  const { problems, warnings } = checkRelations(config, builder.origins, sources.mayBeExposed);
  if (problems.length > 0) throw toConfigError(problems);
  return {
    config,
    warnings: [...builder.unknownVariableWarnings(), ...warnings],
    values: builder.values,
    origins: builder.origins,
  };
}

function readText(path: string): string {
  const text = decodeUtf8(readBytes(path));
  if (text === undefined) throw fileError(path, "is not valid UTF-8", "save it as UTF-8");
  // YAML does not treat no-break spaces, which are often pasted from web pages, as spaces.
  return text.replace(/\r(?!\n)/g, "\n").replaceAll("\u00a0", " ");
}

function readBytes(path: string): Buffer {
  try {
    const bytes = readFileSync(path);
    if (bytes.length > fileBytesMax)
      throw new Error(`file size of ${bytes.length} bytes exceeds the limit of ${fileBytesMax}`);
    return bytes;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const reason = readErrorMessages.get(code ?? "") ?? message;
    const fix = "specify a cluster file; see cluster.example.yaml for a template";
    throw fileError(path, `cannot be read (${reason})`, fix);
  }
}

const readErrorMessages: ReadonlyMap<string, string> = new Map([
  ["ENOENT", "no such file"],
  ["EISDIR", "it is a directory"],
]);

function fileError(file: string, what: string, right: string): ConfigError {
  const origin: Origin = { kind: "file", file, line: undefined, column: undefined };
  return new ConfigError([{ origin, path: "", what, right }]);
}

/**
 * Returns a ConfigError that lists the file's problems in line order, followed by the problems from other
 * sources.
 */
function toConfigError(problems: readonly ConfigProblem[]): ConfigError {
  const position = ({ origin }: ConfigProblem): number =>
    origin.kind === "file" ? (origin.line ?? 0) * 100_000 + (origin.column ?? 0) : Number.MAX_SAFE_INTEGER;
  return new ConfigError([...problems].sort((a, b) => position(a) - position(b)));
}

class ConfigBuilder {
  readonly origins = new Map<string, Origin>();
  readonly #reader: YamlReader;
  readonly #sources: ConfigSources;
  readonly values = new Map<string, FieldValue>();
  #issuers: readonly IssuerConfig[] = [];

  constructor(reader: YamlReader, sources: ConfigSources) {
    this.#reader = reader;
    this.#sources = sources;
  }

  readFields(): void {
    const groups = new Map<string, YamlMap | undefined>([["", this.#reader.top]]);
    for (const name of groupNames) {
      const value = this.#reader.top.values.get(name);
      groups.set(name, value && this.#reader.map(value, name, keysOf(name)));
    }
    for (const field of fields) {
      const [group, key] = splitPath(field.path);
      this.#readField(field, groups.get(group)?.values.get(key));
    }
    this.#readIssuers(groups.get("security")?.values.get("issuers"));
    // A custom election timeout turns early suspicion off by default, because an operator who sets one, for
    // example for a WAN, does not expect elections to start sooner.
    const hasOwnTimeout = this.values.get("timing.electionTimeoutMs") !== defaultTiming.electionTimeoutMs;
    if (hasOwnTimeout && this.origins.get("timing.earlySuspicion")?.kind === "default")
      this.values.set("timing.earlySuspicion", false);
  }

  /**
   * Validates the field's value in every source that sets it. The source with the highest precedence wins.
   */
  #readField(field: Field, inFile: YamlValue | undefined): void {
    const { path, type } = field;
    if ("fallback" in type) this.#assign(path, { kind: "value", value: type.fallback }, { kind: "default" });
    if (inFile !== undefined) this.#assignScalar(path, type, inFile);
    const name = environmentName(path);
    const variable = this.#sources.environment[name];
    if (variable !== undefined && variable !== "") {
      this.#assign(path, readValue(type, variable), { kind: "environment", name });
    }
    const flag = this.#sources.flags.get(path);
    if (flag !== undefined) {
      this.#assign(path, readValue(type, flag), { kind: "flag", name: `--set ${path}` });
    }
    if (type.kind === "name" && inFile === undefined && !this.origins.has(path)) {
      this.#reader.report(this.#reader.top.origin, path, "is missing", "add it");
    }
  }

  #assignScalar(path: string, type: Field["type"], value: YamlValue): FieldValue | undefined {
    const raw = this.#reader.scalar(value, path);
    if (raw === undefined) return undefined;
    return this.#assign(path, readValue(type, raw, this.#reader.spelling(value)), value.origin);
  }

  #assign(path: string, result: ValueParseResult, origin: Origin): FieldValue | undefined {
    if (result.kind === "wrong") {
      this.#reader.report(origin, path, result.what, result.right);
      return undefined;
    }
    this.values.set(path, result.value);
    this.origins.set(path, origin);
    return result.value;
  }

  #readIssuers(value: YamlValue | undefined): void {
    if (value === undefined) return;
    const source: IssuerSource = {
      reader: this.#reader,
      scalar: (path, type, scalar) => this.#assignScalar(path, type, scalar),
      resolve: (path) => resolve(dirname(this.#sources.file), path),
    };
    this.#issuers = readIssuers(source, value);
  }

  readMembers(): readonly MemberConfig[] {
    const value = this.#reader.top.values.get("members");
    const fix = "list the initial members, each with id, peer and http";
    if (value === undefined) {
      this.#reader.report(this.#reader.top.origin, "members", "is missing", fix);
      return [];
    }
    const items = this.#reader.list(value, "members");
    if (items === undefined) return [];
    if (items.length === 0 || items.length > membersMax) {
      this.#reader.report(
        value.origin,
        "members",
        `must have 1 to ${membersMax} entries, got ${items.length}`,
        fix,
      );
    }
    return items.flatMap((item, index) => this.#readMember(item, `members[${index}]`) ?? []);
  }

  #readMember(item: YamlValue, path: string): MemberConfig | undefined {
    const map = this.#reader.map(item, path, ["id", "peer", "http"]);
    if (map === undefined) return undefined;
    const [id, peer, http] = (["id", "peer", "http"] as const).map((key) => this.#readKey(map, path, key));
    if (id === undefined || peer === undefined || http === undefined) return undefined;
    return { id: id as string, peer: peer as HostPort, http: http as HostPort };
  }

  #readKey(map: YamlMap, path: string, key: "id" | "peer" | "http"): FieldValue | undefined {
    const value = map.values.get(key);
    const full = `${path}.${key}`;
    if (value === undefined) {
      const fix = key === "id" ? "add it, such as id: n1" : `add it, such as ${key}: 127.0.0.1:7400`;
      this.#reader.report(map.origin, full, "is missing", fix);
      return undefined;
    }
    return this.#assignScalar(full, { kind: key === "id" ? "name" : "address" }, value);
  }

  checkFlags(): void {
    const paths = fields.map(({ path }) => path);
    for (const name of this.#sources.flags.keys()) {
      if (paths.includes(name)) continue;
      const suggestion = closest(name, paths);
      const fix =
        suggestion === undefined ? "see the keys in cluster.example.yaml" : `did you mean ${suggestion}?`;
      const origin: Origin = { kind: "flag", name: `--set ${name}` };
      this.#reader.report(origin, name, "is not a cluster file key", fix);
    }
  }

  /**
   * Returns warnings for unknown environment variables, because a misspelled variable would otherwise be
   * silently ignored. Unknown variables are not errors, because the deployment platform may set them.
   */
  unknownVariableWarnings(): readonly string[] {
    const names = fields.map(({ path }) => environmentName(path));
    const prefixes = groupNames.map((name) => `${environmentName(name)}_`);
    return Object.keys(this.#sources.environment).flatMap((name) => {
      if (names.includes(name) || !prefixes.some((prefix) => name.startsWith(prefix))) return [];
      const suggestion = closest(name, names);
      return [
        `${name} is unknown and has no effect${suggestion === undefined ? "" : `: did you mean ${suggestion}?`}`,
      ];
    });
  }

  /** Call only if no problem was reported. Every required field then has a value of the correct type. */
  build(members: readonly MemberConfig[]): ClusterConfig {
    const groups: Record<string, Record<string, FieldValue | undefined>> = {};
    for (const { path, type } of fields) {
      const [group, key] = splitPath(path);
      const value = this.values.get(path);
      const isPath = type.kind === "path" && value !== undefined;
      (groups[group] ??= {})[key] = isPath ? resolve(dirname(this.#sources.file), String(value)) : value;
    }
    const { "": top, settings, security, ...others } = groups;
    const derived = { [derivedSetting]: 2 * (this.values.get("timing.electionTimeoutMs") as number) };
    return {
      ...top,
      members,
      ...others,
      security: { ...security, issuers: this.#issuers },
      settings: { ...settings, ...derived },
    } as unknown as ClusterConfig;
  }
}
