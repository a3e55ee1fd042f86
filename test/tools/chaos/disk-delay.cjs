/**
 * Preloaded into a node to delay its log writes. While a file listed in CHAOS_DISK_DELAYS exists, each write
 * takes the number of milliseconds that it contains. Removing the file releases the writes that are waiting.
 */
const { existsSync, readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const files = JSON.parse(process.env.CHAOS_DISK_DELAYS);

function delayMsIn(file) {
  try {
    return Number(readFileSync(file, "utf8"));
  } catch {
    return 0;
  }
}

async function delay() {
  for (const startMs = performance.now(); performance.now() - startMs < Math.max(...files.map(delayMsIn)); )
    await sleep(10);
}

const { dlopen } = process;
process.dlopen = (addon, ...rest) => {
  dlopen(addon, ...rest);
  const { batch_write: write } = addon.exports;
  if (write === undefined) return;
  addon.exports.batch_write = (...args) =>
    files.some(existsSync) ? delay().then(() => write(...args)) : write(...args);
};
