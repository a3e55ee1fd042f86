/**
 * Finds a repository's root and name. The name is the same in all clones. Reads git's files without running
 * git, which may not be on the agent's PATH.
 */
import { existsSync, realpathSync, statSync } from "node:fs";
import { homedir, hostname } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { tryReadFile } from "./optional-files.ts";
import { resolveSshHost } from "./remote-host.ts";

/** Returns the root of the repository that contains `dir`, or undefined outside a repository. */
export function repositoryRootOf(dir: string): string | undefined {
  if (existsSync(join(dir, ".git"))) return dir;
  return dirname(dir) === dir ? undefined : repositoryRootOf(dirname(dir));
}

/**
 * Returns the root of the clone or worktree that contains a file, with symlinks resolved. The file need not
 * exist.
 */
export function checkoutOf(file: string): string | undefined {
  const top = repositoryRootOf(dirname(file));
  return top === undefined ? undefined : realpathSync.native(top);
}

/** Returns a name that identifies a clone to other clients. */
export function cloneName(root: string): string {
  return `${hostname()}:${realpathSync.native(root)}`.slice(-200);
}

/**
 * Returns the lock names of a local repository's parent directories, outermost first. `address` is the
 * repository's name: this machine's host name followed by a path. Returns an empty list if the name was
 * derived from a remote URL instead.
 */
export function foldersAbove(address: string): readonly string[] {
  const parts = address.split("/");
  return parts[0] === machine() ? parts.slice(1).map((_, i) => parts.slice(0, i + 1).join("/")) : [];
}

/**
 * Derives the repository's name, such as `github.com/org/name`, from the URL of the `origin` remote. A clone
 * of a local repository uses the name of that repository. A repository without a remote is identified by its
 * host name and path.
 */
export function repositoryNameOf(root: string): string {
  let dir = root;
  // The loop is bounded because two local repositories may have each other as their remote.
  for (let steps = 0; steps < 10; steps++) {
    const common = commonFolderOf(dir);
    if (common === undefined) break;
    const own = basename(common) === ".git" ? dirname(common) : common;
    const config = tryReadFile(join(common, "config")) ?? "";
    const url = originIn(config);
    if (url === undefined) return localName(own);
    const remote = remoteName(
      longForm(url, `${config}\n${tryReadFile(join(homedir(), ".gitconfig")) ?? ""}`),
    );
    if (remote !== undefined) return remote;
    dir = resolve(own, url.startsWith("file:") ? fileURLToPath(url) : url);
  }
  return localName(dir);
}

function localName(folder: string): string {
  const path = folder.replaceAll("\\", "/").split("/").filter(Boolean);
  return [machine(), ...path].join("/").normalize("NFC");
}

function machine(): string {
  return hostname().toLowerCase().normalize("NFC");
}

/** Returns the git directory that all worktrees of a repository share. */
function commonFolderOf(dir: string): string | undefined {
  const git = join(dir, ".git");
  // A bare repository has no `.git`; it contains git's files directly.
  if (!existsSync(git)) return existsSync(join(dir, "config")) ? dir : undefined;
  if (statSync(git).isDirectory()) return realpathSync(git);
  const [, named] = /^gitdir: (.+)$/m.exec(tryReadFile(git) ?? "") ?? [];
  if (named === undefined) return undefined;
  const own = resolve(dir, named);
  return resolve(own, tryReadFile(join(own, "commondir"))?.trim() ?? "");
}

/** Returns true if git detected a case-insensitive file system when it created the clone. */
export function ignoresCase(root: string): boolean {
  const common = commonFolderOf(root);
  const config = common === undefined ? "" : (tryReadFile(join(common, "config")) ?? "");
  return /^\s*ignorecase\s*=\s*true\s*$/im.test(config);
}

function originIn(config: string): string | undefined {
  const [, section = ""] = /^\s*\[remote "origin"\]([^[]*)/m.exec(config) ?? [];
  return /^\s*url\s*=\s*"?(.+?)"?\s*$/m.exec(section)?.[1];
}

/**
 * Applies git's `insteadOf` rules, turning `gh:acme/shop` into `git@github.com:acme/shop`. URLs that already
 * contain a domain are not rewritten. Rules for such URLs point to mirrors, and other users may not use the
 * same mirrors.
 */
function longForm(url: string, config: string): string {
  if (!/^[\w-]+:(?![\\/])/.test(url)) return url;
  for (const [, long = "", section = ""] of config.matchAll(/^\s*\[url "([^"]*)"\]([^[]*)/gim))
    for (const [, short = ""] of section.matchAll(/^\s*insteadof\s*=\s*"?(.+?)"?\s*$/gim))
      if (url.startsWith(short)) return long + url.slice(short.length);
  return url;
}

/** Normalizes a remote URL, dropping the user, password and port. Returns undefined for a local directory. */
export function remoteName(url: string): string | undefined {
  if (url.startsWith("file:")) return undefined;
  const [, host, path] =
    /^[a-z][a-z0-9+.-]*:\/\/(?:[^@/]*@)?([^:/]+)(?::\d+)?\/(.*)$/i.exec(url) ??
    /^(?:[^@/]*@)?([^:/\\]{2,}):(.*)$/.exec(url) ??
    [];
  if (host === undefined || path === undefined) return undefined;
  const parts = path
    .replace(/\/*$/, "")
    .replace(/\.git$/, "")
    .split("/")
    .filter(Boolean);
  const isSsh = !url.includes("://") || /^(?:git\+)?ssh/i.test(url);
  return [isSsh ? resolveSshHost(host) : host, ...parts].join("/").toLowerCase().normalize("NFC");
}
