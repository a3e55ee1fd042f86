/**
 * Resolves SSH host aliases in a git remote URL, so that all users get the same repository name. Users with
 * two accounts on one host often define a personal alias in their SSH config. Reads the SSH config files
 * without running ssh.
 */
import { homedir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { namesIn, tryReadFile } from "./optional-files.ts";

/** These forges have additional SSH host names, such as ssh.github.com for port 443. */
const forges = ["github.com", "gitlab.com", "bitbucket.org"];

/** Returns the canonical host name for `written`, which is the host as it appears in an SSH remote URL. */
export function resolveSshHost(written: string, home = homedir()): string {
  const host = written.toLowerCase();
  const own = forgeOf(host);
  if (own !== undefined) return own;
  const configured = hostNameIn(linesOf(join(home, ".ssh/config"), join(home, ".ssh")), host);
  if (configured === undefined) return host;
  const forge = forgeOf(configured);
  if (forge !== undefined) return forge;
  // If the host is a real domain, other users may reach it without any SSH config. Its `HostName` is then
  // only an alternate route, for example through a VPN.
  const isDomain = /\.[a-z]{2,}$/.test(host);
  return isDomain ? host : configured;
}

function forgeOf(host: string): string | undefined {
  return forges.find((forge) => host === forge || host.endsWith(`.${forge}`));
}

/** As in SSH, the first `HostName` in a matching `Host` section wins. `Match` sections are ignored. */
function hostNameIn(lines: readonly string[], host: string): string | undefined {
  let isMatching = true;
  for (const line of lines) {
    const [, key = "", value = ""] = /^\s*(\w+)(?:\s*=\s*|\s+)(.*?)\s*$/.exec(line) ?? [];
    const words = value.replaceAll('"', "").split(/\s+/);
    if (/^match$/i.test(key)) isMatching = false;
    if (/^host$/i.test(key)) isMatching = matchesHost(words, host);
    if (isMatching && /^hostname$/i.test(key)) return words[0]?.replaceAll("%h", host).toLowerCase();
  }
  return undefined;
}

function matchesHost(patterns: readonly string[], host: string): boolean {
  const excluded = patterns.filter((one) => one.startsWith("!")).map((one) => one.slice(1));
  return (
    patterns.some((pattern) => matches(pattern, host)) && !excluded.some((pattern) => matches(pattern, host))
  );
}

function matches(pattern: string, text: string): boolean {
  const parts = pattern.toLowerCase().replace(/[.+^${}()|[\]\\]/g, "\\$&");
  return new RegExp(`^${parts.replaceAll("*", ".*").replaceAll("?", ".")}$`).test(text);
}

/** Returns a config file's lines, with each `Include` expanded. */
function linesOf(file: string, folder: string, depth = 0): readonly string[] {
  const text = tryReadFile(file);
  if (text === undefined) return [];
  return text.split("\n").flatMap((line) => {
    const [, named] = /^\s*include(?:\s*=\s*|\s+)(.+?)\s*$/i.exec(line) ?? [];
    if (named === undefined || depth === 3) return [line];
    return named
      .replaceAll('"', "")
      .split(/\s+/)
      .flatMap((one) => filesNamed(resolve(folder, one.replace(/^~(?=\/)/, dirname(folder)))))
      .flatMap((one) => linesOf(one, folder, depth + 1));
  });
}

function filesNamed(pattern: string): readonly string[] {
  const folder = dirname(pattern);
  const names = namesIn(folder).filter((name) => matches(basename(pattern), name.toLowerCase()));
  return names.toSorted().map((name) => join(folder, name));
}
