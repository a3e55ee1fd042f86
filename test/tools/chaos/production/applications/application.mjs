// The TypeScript client's application. ../README.md describes its input and output.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast } from "holdfast";

const source = process.env.TOKEN_SOURCE;
const client = createHoldfast(source ? { token: () => readFileSync(source, "utf8") } : {});
const waitMs = 5_000;
const workByKey = new Map();
let division;

function divide(key, work) {
  workByKey.set(key, work);
  division ??= client.divide(
    "parts",
    () => workByKey.keys(),
    (each, term) => workByKey.get(each)(term),
  );
  return division;
}

function perform([id, form, name, key, workMs, maxHoldMs, ending]) {
  async function work({ fence, signal }) {
    console.log(`${id} begin ${fence}`);
    let state = "failed";
    try {
      if (await sleep(Number(workMs), false, { signal }).catch(() => true)) {
        const hasMoved = form === "key" && signal.reason?.code !== "lock-lost";
        state = hasMoved ? "moved" : `signaled ${JSON.stringify(signal.reason?.message)}`;
        return await sleep(200);
      }
      if (form === "once") await client.withLock(`steps/${name}`, () => {});
      if (ending === "fail") throw Object.assign(new Error("as planned"), { code: "failed" });
      state = "finished";
    } finally {
      console.log(`${id} end ${state}`);
    }
  }
  if (form === "elect") return client.elect(name, work);
  if (form === "key") return divide(name.split("/").at(-1), work);
  if (form === "permit") return client.semaphore(name).withPermits({ capacity: 2, waitMs }, work);
  if (form === "scheduled")
    return client.once(name, { schedule: "* * * * *", timeZone: "UTC" }, { waitMs }, work);
  if (form !== "once") return client.withLock(name, { mode: form, waitMs }, work);
  return client.once(name, key, { waitMs, maxHoldMs: Number(maxHoldMs), overdueAfterMs: 25_000 }, work);
}

function resultOf(error) {
  return `${error.code} ${JSON.stringify(error.message)}`;
}

createInterface({ input: process.stdin }).on("line", async (line) => {
  const task = line.split(" ");
  console.log(`${task[0]} result ${await perform(task).then(() => "ok", resultOf)}`);
});
process.once("SIGTERM", async () => {
  process.stdin.destroy();
  await client.shutdown();
  await client.close();
});
