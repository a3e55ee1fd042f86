/**
 * Maps an agent's resource to a lock name. For a file or directory, the lock name is the repository name plus
 * the path from the repository root. All agents therefore use the same lock for the same path. Any other
 * resource uses the name that the agent passed.
 */
import { existsSync, realpathSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { lockNameErrorOf, toNfc } from "../../api/names.ts";
import { asStored, NameError, parsePathInput, stripQuotes } from "./path-input.ts";
import { foldersAbove, ignoresCase, repositoryNameOf, repositoryRootOf } from "./repository.ts";

export interface AgentResource {
  /** The form shown to agents: a path relative to the root, or the name. */
  readonly shown: string;
  readonly lock: string;
  /** The locks of the parent directories, outermost first. */
  readonly above: readonly string[];
  /** A warning to include with the grant, set if the agent may have meant a different resource. */
  readonly warning?: string;
}

export interface ResourceResolverOptions {
  /** The absolute path of the repository root. */
  readonly root: string;
  /** The repository's name. */
  readonly prefix: string;
  /** The base directory for relative paths. Used only if it is inside the root. */
  readonly folder: string;
  /** The locks of the root's parent directories, outermost first. */
  readonly above?: readonly string[];
  /** True if the file system is case-insensitive. */
  readonly ignoresCase?: boolean;
}

export interface ResolverLocation {
  /** The working directory of the process. */
  readonly folder: string;
  /** Overrides `folder` as the starting point of the search for the repository. Must exist. */
  readonly root?: string;
  /** Overrides the repository's name. */
  readonly prefix?: string | undefined;
}

/**
 * Creates a resolver that yields the same lock names from any directory in a repository. This also holds for
 * a repository reached through a symlink.
 */
export function createResourceResolver({
  folder,
  root = folder,
  prefix,
}: ResolverLocation): ResourceResolver {
  const start = realpathSync.native(root);
  const top = repositoryRootOf(start) ?? start;
  const here = realpathSync.native(folder);
  const name = prefix ?? repositoryNameOf(top);
  return new ResourceResolver({
    root: top,
    prefix: name,
    folder: inside(start, here) === undefined ? start : here,
    // Another agent may have been started in a parent directory.
    above: prefix === undefined ? foldersAbove(name) : [],
    ignoresCase: ignoresCase(top),
  });
}

export class ResourceResolver {
  readonly root: string;
  readonly prefix: string;
  readonly #folder: string;
  readonly #above: readonly string[];
  readonly #ignoresCase: boolean;

  constructor({
    root,
    prefix,
    folder,
    above = [],
    ignoresCase: isCaseInsensitive = false,
  }: ResourceResolverOptions) {
    this.root = root;
    this.prefix = prefix;
    this.#folder = inside(root, folder) === undefined ? root : folder;
    this.#above = above;
    this.#ignoresCase = isCaseInsensitive;
  }

  /** Resolves the path of a file or directory, which need not exist yet. */
  atPath(given: string): AgentResource {
    if (stripQuotes(given) === "")
      throw new NameError("The path is empty. To lock the whole repository, pass its root directory.");
    if (given.includes("*"))
      throw new NameError(
        "Wildcards are not supported: pass one file or directory. A lock on a directory covers everything in it.",
      );
    const absoluteOf = (path: string): string => resolve(this.#folder, path.replace(/^~(?=\/|$)/, homedir()));
    return this.#at(given, absoluteOf(parsePathInput(given, (path) => existsSync(absoluteOf(path)))));
  }

  /**
   * Like `atPath`, but takes the path literally, because a real file may have any name. Use this for paths
   * from software rather than from a model.
   */
  exactly(path: string): AgentResource {
    return this.#at(path, resolve(this.#folder, path));
  }

  #at(given: string, absolute: string): AgentResource {
    const { root, path } = this.#locate(given, absolute);
    const written = path.split(sep).filter(Boolean);
    const parts = this.#ignoresCase ? asStored(root, written) : written;
    const locks = this.locksAlong(parts);
    const lock = locks.pop() ?? this.prefix;
    const validationError = lockNameErrorOf(lock);
    if (validationError !== undefined)
      throw new NameError(`${given} cannot be locked: a lock name ${validationError}.`);
    const above = parts.length === 0 ? this.#above : [...this.#above, this.prefix, ...locks];
    const resource = { shown: this.shownOf(lock), lock, above };
    return existsSync(join(root, ...parts)) ? resource : { ...resource, warning: missingPathWarning };
  }

  /**
   * Returns the locks of a file's parent directories and of the file itself. `parts` are the segments of its
   * path from the root.
   */
  locksAlong(parts: readonly string[]): string[] {
    // The cluster trims whitespace around each segment of a name.
    const names = parts.map((part) => part.normalize("NFC").trim() || part);
    return names.map((_, i) => [this.prefix, ...names.slice(0, i + 1)].join("/"));
  }

  /**
   * Returns the checkout that contains `absolute`, and the path relative to that checkout. All worktrees and
   * clones of a repository share the same locks.
   */
  #locate(given: string, absolute: string): { readonly root: string; readonly path: string } {
    const own = inside(this.root, absolute) ?? inside(this.root, physical(absolute));
    const there = own === undefined ? physical(absolute) : join(this.root, own);
    const top = repositoryRootOf(there) ?? this.root;
    const path = inside(top, there);
    if (top !== this.root && repositoryNameOf(top) !== repositoryNameOf(this.root))
      throw new NameError(
        `${given} is in the repository ${top}, but this server manages locks for ${this.root}. The user can start another server there, or with --root ${top}.`,
      );
    if (path === undefined)
      throw new NameError(`${given} is outside ${this.root}. Lock it by \`name\` instead of by \`path\`.`);
    return { root: top, path };
  }

  named(text: string): AgentResource {
    const given = toNfc(stripQuotes(text));
    const validationError = lockNameErrorOf(given);
    if (validationError !== undefined)
      throw new NameError(
        `A lock name ${validationError}. Pass a file or directory as \`path\`, not as \`name\`.`,
      );
    const own = { shown: given, lock: given, above: [] };
    const exists = existsSync(join(this.root, given));
    // Reject a name only if it clearly refers to a file. A task named `deploy` may share its name with a
    // script, and `v1.2` may be a release rather than a file.
    const mayBeNew = given.includes("/") && existsSync(join(this.root, dirname(given)));
    if (/\.\w+$/.test(given) && (exists || mayBeNew))
      throw new NameError(`${given} is a file: pass it as \`path\`, not as \`name\`.`);
    if (!exists) return own;
    const warning = `A file or directory named ${given} also exists, and this lock does not cover it. To modify it, lock it by \`path\`.`;
    return { ...own, warning };
  }

  /** Returns the path or resource name that corresponds to a lock name. */
  shownOf(lock: string): string {
    if (lock === this.prefix) return "the whole repository";
    return lock.startsWith(`${this.prefix}/`) ? lock.slice(this.prefix.length + 1) : lock;
  }
}

const missingPathWarning =
  "This file or directory does not exist yet. Unless you intend to create it, this lock protects nothing: check the path.";

/** Returns `path` relative to `root`: empty for `root` itself, and undefined for a path outside it. */
function inside(root: string, path: string): string | undefined {
  const relativePath = relative(root, path);
  return relativePath === ".." || relativePath.startsWith(`..${sep}`) || isAbsolute(relativePath)
    ? undefined
    : relativePath;
}

/** Resolves the symlinks in the longest existing prefix of the path. */
function physical(path: string): string {
  let there = path;
  while (!existsSync(there) && dirname(there) !== there) there = dirname(there);
  return join(realpathSync.native(there), relative(there, path));
}
