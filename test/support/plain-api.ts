/** Sends requests without a client library: nothing is retried, and no claim is acknowledged. */
import { expect } from "vitest";

export interface Result {
  readonly status: number;
  readonly body: {
    readonly sessionId?: string;
    readonly sessionRef?: string;
    readonly reason?: string;
    readonly results?: readonly Result[];
  };
}

export async function post(url: string, path: string, body: object = {}, token?: string): Promise<Result> {
  const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(`${url}/v1/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  return { status: response.status, body: await response.json() } as Result;
}

/** Opens a session that by default outlasts the test. Its claims have numbered IDs and a lock each, unless `fieldsOf` differs. */
export async function openSession(url: string, token?: string, ttlMs = 3_600_000) {
  const opened = await post(url, "sessions", { ttlMs }, token);
  expect(opened).toMatchObject({ status: 201 });
  const { sessionId, sessionRef = "" } = opened.body;
  let last = 0;
  const acquire = async (
    count: number,
    fieldsOf: (id: string) => object = () => ({}),
  ): Promise<readonly Result[]> => {
    const ids = Array.from({ length: count }, () => `${sessionRef}_${++last}`);
    const operations = ids.map((id) => ({
      op: "acquire",
      sessionId,
      claimId: id,
      lock: id,
      ...fieldsOf(id),
    }));
    const batch = await post(url, "batch", { operations }, token);
    expect(batch).toMatchObject({ status: 200 });
    return batch.body.results ?? [];
  };
  return { sessionId, sessionRef, acquire };
}

/** Returns the reason of the first 503, if there is one. */
export function overloadOf(results: readonly Result[]): string | undefined {
  return results.find(({ status }) => status === 503)?.body.reason;
}
