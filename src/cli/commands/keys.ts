/** `holdfast keys`: shows which worker has each key of a `divide`. */
import { resourceNameOf } from "../../api/names.ts";
import type { HistoryView, ListView, LockView } from "../../api/types.ts";
import { keyLockOf, keysPrefixOf, viewOf } from "../../clients/typescript/values/index.ts";
import type { Online } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import { connect, getView, type HttpClient, pathWith } from "../http-client.ts";
import { age } from "../messages.ts";
import { lockNameOf } from "../operands.ts";
import { table } from "../output.ts";

/** Longer than a failing callback's longest pause. */
const failedWithinMs = 60_000;

/** The cluster does not know the list of keys. Returns 1 if a key that it knows of, or an operand, has no worker. */
export async function listKeys({ operands: [operand, ...given], options, output }: Online): Promise<number> {
  const [name, keys] = [lockNameOf(operand), given.filter((key) => key !== undefined)];
  const [client, prefix] = [connect(options), keysPrefixOf(name)];
  const failed = await fetchFailed(client, prefix);
  const locks = await fetchLocks(client, prefix);
  const expected = new Map(keys.map((key) => [keyLockOf(name, key), key]));
  const names = [...new Set([...locks.keys(), ...failed, ...expected.keys()])].sort();
  const items = names.map((lock) => {
    const { holders: [holder] = [], state = "free" } = locks.get(lock) ?? {};
    return {
      key: expected.get(lock) ?? decode(lock.slice(prefix.length)),
      state: state !== "free" ? state : failed.has(lock) ? "failed" : "none",
      ...(holder && {
        worker: holder.label,
        sessionRef: holder.sessionRef,
        heldMs: holder.heldMs,
        fence: holder.fence,
      }),
    };
  });
  const rows = items.map(({ key, state, worker, sessionRef, heldMs, fence }) => {
    return { key, state, worker, session: sessionRef, for: age(heldMs), fence };
  });
  if (output.format === "ndjson") output.lines(items, String);
  else output.line({ items }, rows.length === 0 ? "" : table(rows));
  const unserved = items.filter(({ state }) => state !== "held").length;
  if (items.length === 0)
    output.note("no-keys", "no key has a worker: check the name, and that a worker is running");
  else if (unserved > 0)
    output.note("no-worker", `${unserved} of ${items.length} keys have no worker`, { unserved });
  return items.length > 0 && unserved === 0 ? exitCodes.ok : exitCodes.failed;
}

async function fetchLocks(client: HttpClient, prefix: string): Promise<ReadonlyMap<string, LockView>> {
  const locks = new Map<string, LockView>();
  let cursor: string | undefined;
  do {
    const path = pathWith("/v1/locks", { prefix, limit: "1000", cursor });
    const { body } = await getView<ListView<LockView>>(client, path);
    for (const each of body.items) locks.set(each.lock, each);
    cursor = body.cursor;
  } while (cursor !== undefined);
  return locks;
}

/** Returns the locks whose callback has recently failed or been lost, or none if the node keeps no history. */
async function fetchFailed(client: HttpClient, prefix: string): Promise<ReadonlySet<string>> {
  const since = new Date(Date.now() - failedWithinMs).toISOString();
  const names = new Set<string>();
  let cursor: string | undefined;
  do {
    const path = pathWith("/v1/history", {
      prefix,
      since,
      failed: "true",
      latest: "true",
      limit: "1000",
      cursor,
    });
    const page = viewOf<HistoryView>(await client.request({ method: "GET", path }));
    for (const { resources } of page?.items ?? [])
      for (const each of resources) names.add(resourceNameOf(each));
    cursor = page?.cursor;
  } while (cursor !== undefined);
  return new Set([...names].filter((name) => name.startsWith(prefix)));
}

/** Reverses `nameOf`, except for the hash of a long key. */
function decode(segment: string): string {
  return segment.replace(/(?:~[0-9A-F]{2})+/g, (run) =>
    Buffer.from(run.replaceAll("~", ""), "hex").toString(),
  );
}
