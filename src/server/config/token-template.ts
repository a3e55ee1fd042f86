/**
 * Maps a JWT's claims to a token name, by a template such as `github.{repository_id}.{environment}`.
 *
 * The mapping is injective. Each issuer has its own prefix, dots separate the parts, and only the last part
 * may contain a dot. Other characters are percent-encoded. A name can therefore be split back into one issuer
 * and one list of claim values.
 */
import { tokenNameLengthMax } from "../../api/access.ts";

export const templatePattern = /^[\w-]+(\.\{[^{}\s]+\})+$/;

export function prefixOf(template: string): string {
  return template.slice(0, template.indexOf("."));
}

/** Looks up a top-level claim by name, or a nested one by a JSON Pointer (RFC 6901), which starts with `/`. */
export function claimAt(claims: unknown, name: string): unknown {
  const decode = (key: string): string => key.replaceAll("~1", "/").replaceAll("~0", "~");
  let value = claims;
  for (const key of name.startsWith("/") ? name.slice(1).split("/").map(decode) : [name]) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) return undefined;
    value = (value as Readonly<Record<string, unknown>>)[key];
  }
  return value;
}

export type TokenNaming =
  | { readonly kind: "named"; readonly name: string }
  | { readonly kind: "unnamed"; readonly why: string };

/** `template` must match `templatePattern`. */
export function tokenNameOf(template: string, claims: unknown): TokenNaming {
  const names = Array.from(template.matchAll(/\{([^}]+)\}/g), ([, name = ""]) => name);
  const parts = [prefixOf(template)];
  for (const [i, name] of names.entries()) {
    const value = claimAt(claims, name);
    if (typeof value !== "string")
      return { kind: "unnamed", why: `claim ${name} is missing or not a string` };
    if (value === "" || /\p{Surrogate}/u.test(value))
      return { kind: "unnamed", why: `claim ${name} is empty or not well-formed Unicode` };
    parts.push(value.replace(i === names.length - 1 ? /[^\w.-]+/g : /[^\w-]+/g, percentEncode));
  }
  const name = parts.join(".");
  if (name.length <= tokenNameLengthMax) return { kind: "named", name };
  return { kind: "unnamed", why: `it exceeds ${tokenNameLengthMax} characters` };
}

function percentEncode(text: string): string {
  return Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&");
}
