/** The options of `holdfast mcp`, and the repository that they select. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { lockNameErrorOf } from "../api/names.ts";
import { usageError } from "./exit-codes.ts";
import { createResourceResolver, type ResourceResolver } from "./mcp/lock-names.ts";

export interface McpCommandOptions {
  /** `true` for the agent hook, or the name of a git hook. */
  readonly hook?: true | "pre-commit";
  readonly root?: string;
  readonly prefix?: string;
  readonly label?: string;
  readonly ttl?: number;
  readonly maxHold?: number;
}

/** Creates the resolver for the selected repository. `folder` is the agent's working directory. */
export function resolverOf({ root, prefix }: McpCommandOptions, folder = process.cwd()): ResourceResolver {
  const rootPath = resolve(root ?? folder);
  if (!existsSync(rootPath))
    throw usageError(`directory ${rootPath} does not exist: pass the repository with --root`);
  const resolver = createResourceResolver({ folder, root: rootPath, prefix });
  const validationError = lockNameErrorOf(resolver.prefix);
  if (validationError !== undefined)
    throw usageError(
      `the repository name ${resolver.prefix} ${validationError}: choose another with --prefix`,
    );
  return resolver;
}
