/** Parses `security.issuers`, the list of JWT issuers (docs/operations/workload-identity.md). */
import { type Field, type FieldType, splitPath } from "./schema.ts";
import { prefixOf, templatePattern } from "./token-template.ts";
import type { IssuerConfig } from "./types.ts";
import type { FieldValue } from "./values.ts";
import type { YamlMap, YamlReader, YamlValue } from "./yaml-source.ts";

export const issuersMax = 16;
const expiredGraceMsDefault = 3_600_000;

const httpsUrl: FieldType = {
  kind: "pattern",
  pattern: /^https:\/\/[^\s/?#@]+(\/[^\s#]*)?$/,
  rule: "use an https:// URL without credentials",
};
const text: FieldType = { kind: "pattern", pattern: /^.+$/, rule: "use one line of text" };

/** An issuer's scalar keys. `require` is a map of arbitrary claims, and is read separately. */
export const issuerFields: readonly Field[] = [
  { path: "url", type: httpsUrl, doc: "The issuer, exactly as in the `iss` claim." },
  { path: "audience", type: text, doc: "The `aud` claim that identifies this cluster." },
  {
    path: "token",
    type: {
      kind: "pattern",
      pattern: templatePattern,
      rule: 'use a prefix and one or more claims, separated by dots, such as "github.{repository_id}"',
    },
    doc: "Template for the name of the token whose permissions apply.",
  },
  {
    path: "expiredGraceMs",
    type: {
      kind: "integer",
      unit: "milliseconds",
      min: 0,
      max: 604_800_000,
      fallback: expiredGraceMsDefault,
    },
    doc: "How long an expired JWT can still wait, renew and release.",
  },
  { path: "keys.url", type: httpsUrl, doc: "URL of the JWKS, in place of discovery." },
  { path: "keys.file", type: { kind: "path" }, doc: "File with the JWKS, in place of discovery." },
  { path: "keys.ca", type: { kind: "path" }, doc: "CA that signs the issuer's HTTPS certificate." },
  { path: "keys.tokenFile", type: { kind: "path" }, doc: "File with a bearer token for fetching the keys." },
];

export const requiredIssuerKeys: readonly string[] = ["url", "audience", "token"];

export interface IssuerSource {
  readonly reader: YamlReader;
  /** Parses and records a value. Reports a problem and returns undefined if it is invalid. */
  scalar(path: string, type: FieldType, value: YamlValue): FieldValue | undefined;
  /** Resolves a path relative to the cluster file. */
  resolve(path: string): string;
}

/** The result is valid only if no problem was reported. */
export function readIssuers(source: IssuerSource, value: YamlValue): readonly IssuerConfig[] {
  const { reader } = source;
  const items = reader.list(value, "security.issuers") ?? [];
  if (items.length > issuersMax)
    reader.report(
      value.origin,
      "security.issuers",
      `has ${items.length} entries`,
      `keep at most ${issuersMax}`,
    );
  const issuers: IssuerConfig[] = [];
  for (const [index, item] of items.entries()) {
    const path = `security.issuers[${index}]`;
    const problemsBefore = reader.problems.length;
    const issuer = readIssuer(source, item, path);
    if (issuer === undefined || reader.problems.length > problemsBefore) continue;
    checkIssuer(issuer, issuers, (key, what, fix) => reader.report(item.origin, `${path}.${key}`, what, fix));
    issuers.push(issuer);
  }
  return issuers;
}

function readIssuer(source: IssuerSource, item: YamlValue, path: string): IssuerConfig | undefined {
  const { reader } = source;
  const top = reader.map(item, path, [...requiredIssuerKeys, "require", "expiredGraceMs", "keys"]);
  if (top === undefined) return undefined;
  const mapAt = (key: string, keys?: readonly string[]): YamlMap | undefined => {
    const value = top.values.get(key);
    return value && reader.map(value, `${path}.${key}`, keys);
  };
  for (const key of requiredIssuerKeys)
    if (!top.values.has(key)) reader.report(top.origin, `${path}.${key}`, "is missing", "add it");
  const keysMap = mapAt("keys", ["url", "file", "ca", "tokenFile"]);
  const issuer: Record<string, FieldValue> = { expiredGraceMs: expiredGraceMsDefault };
  const keys: Record<string, FieldValue> = {};
  for (const field of issuerFields) {
    const [group, key] = splitPath(field.path);
    const given = (group === "" ? top : keysMap)?.values.get(key);
    const value = given && source.scalar(`${path}.${field.path}`, field.type, given);
    if (value === undefined) continue;
    (group === "" ? issuer : keys)[key] = field.type.kind === "path" ? source.resolve(String(value)) : value;
  }
  const require = Array.from(mapAt("require")?.values ?? [], ([claim, value]) => [
    claim,
    source.scalar(`${path}.require.${claim}`, text, value),
  ]);
  return { ...issuer, keys, require: Object.fromEntries(require) } as unknown as IssuerConfig;
}

function checkIssuer(
  { url, token, keys }: IssuerConfig,
  earlier: readonly IssuerConfig[],
  report: (key: string, what: string, fix: string) => void,
): void {
  for (const [key, value] of Object.entries({ url, "keys.url": keys.url ?? url }))
    if (!URL.canParse(value)) return report(key, "is not a valid URL", "check its host and port");
  if (earlier.some((other) => other.url === url))
    report("url", "is listed twice", "keep one entry per issuer");
  if (earlier.some((other) => prefixOf(other.token) === prefixOf(token)))
    report(
      "token",
      `has the prefix ${prefixOf(token)}, which another issuer uses`,
      "give each issuer its own prefix, so that it cannot sign for another's tokens",
    );
  if (keys.file !== undefined && Object.keys(keys).length > 1)
    report("keys.file", "cannot be combined with url, ca or tokenFile", "remove one or the other");
}
