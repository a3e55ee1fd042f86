/**
 * Keeps the application's preloads out of the renewal thread. A worker runs those in NODE_OPTIONS again, and dies
 * if one fails the second time, for example because it opens a port.
 */

const preloadFlag = /^(?:-r|--require|--import|--(?:experimental[-_])?loader)(=|$)/;
/** Without Yarn's Plug'n'Play runtime, the thread could not read its own script. */
const yarnRuntime = /\.pnp\.(?:c?js|loader\.mjs)"?$/;

/**
 * Calls `start` while NODE_OPTIONS has no preloads. A worker parses the variable in its constructor. It can
 * therefore still share the environment, and see a new access token there while the main thread is blocked.
 */
export function withoutPreloads<T>(start: () => T): T {
  const given = process.env["NODE_OPTIONS"] ?? "";
  const stripped = stripPreloads(given);
  if (stripped === given) return start();
  process.env["NODE_OPTIONS"] = stripped;
  try {
    return start();
  } finally {
    process.env["NODE_OPTIONS"] = given;
  }
}

/** As in Node.js, spaces separate the arguments, except inside double quotes. */
export function stripPreloads(nodeOptions: string): string {
  const args = [...(nodeOptions.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/g) ?? [])];
  const kept: string[] = [];
  while (args.length > 0) {
    const flag = preloadFlag.exec(args[0]?.replaceAll('"', "") ?? "");
    const option = args.splice(0, flag?.[1] === "" ? 2 : 1).join(" ");
    if (flag === null || yarnRuntime.test(option)) kept.push(option);
  }
  return kept.join(" ");
}
