/** Reads the operating system's time zone rules, which cron uses. Node.js has rules of its own. */
import { execFile } from "node:child_process";
import { access, readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { parseUtcOffset } from "../../base/utc-offset.ts";
import type { ZoneRules } from "../../clients/typescript/jobs/index.ts";

const directory = "/usr/share/zoneinfo";

/** `timeZone` must be the name of a zone. Returns undefined if the system does not know it, as in a small container. */
export async function readZoneRules(timeZone: string, wallMs: number): Promise<ZoneRules | undefined> {
  const seconds = Math.floor(wallMs / 1_000);
  const at = process.platform === "darwin" ? ["-r", `${seconds}`] : ["-d", `@${seconds}`];
  const file = `${directory}/${timeZone}`;
  // Without the file, `date` would silently use UTC.
  const printed = await access(file)
    .then(() => promisify(execFile)("/bin/date", [...at, "+%z"], { env: { TZ: `:${file}` }, timeout: 2_000 }))
    .catch(() => undefined);
  const utcOffsetSeconds = parseUtcOffset(printed?.stdout ?? "");
  if (utcOffsetSeconds === undefined) return undefined;
  const source = await readFile(`${directory}/tzdata.zi`, "utf8").catch(() => "");
  const timeZoneRules = /^# version (\d{4}[a-z])/.exec(source)?.[1];
  return { utcOffsetSeconds, ...(timeZoneRules && { timeZoneRules }) };
}
