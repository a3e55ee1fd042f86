/**
 * Reads single keypresses from a terminal. Without a terminal, the command can be controlled only by signals.
 */
import { readFileSync } from "node:fs";

/**
 * Starts reading keys and calls the handler for each. Returns an idempotent function that restores the
 * terminal.
 */
export function watchKeys(keys: Readonly<Record<string, () => void>>): () => void {
  if (!hasKeys()) return () => {};
  const { stdin } = process;
  const read = (bytes: Buffer) => {
    // In raw mode, Ctrl-C and Ctrl-D arrive as bytes.
    for (const key of bytes.toString("latin1")) keys[key === "\u0003" || key === "\u0004" ? "q" : key]?.();
  };
  stdin.setRawMode(true);
  stdin.on("data", read);
  stdin.resume();
  return () => {
    stdin.off("data", read);
    stdin.setRawMode(false);
    stdin.pause();
  };
}

/**
 * Returns true if keypresses can be read. Returns false in a background job, because changing the terminal
 * mode would suspend the job.
 */
export function hasKeys(): boolean {
  return process.stdin.isTTY === true && isForeground();
}

/**
 * Returns true if this process is in the terminal's foreground process group. In `/proc/self/stat`, field 5
 * is the process group and field 8 is the foreground group.
 */
function isForeground(): boolean {
  try {
    const stat = readFileSync("/proc/self/stat", "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return fields[2] === fields[5];
  } catch {
    return true;
  }
}
