/**
 * Reads LevelDB's manifest to find which write-ahead logs are live. An older log holds only data that is also
 * in the tables, and LevelDB never reads it. Such a log may reappear after a power loss, because its deletion
 * is not synced.
 *
 * A manifest is a log (`level-log.ts`) of edits, and an edit is a sequence of tagged fields. Unneeded fields
 * are skipped according to their shape: `n` is a varint, and `s` is a varint length followed by that many
 * bytes.
 */
const logNumberField = 2;
const fields: Readonly<Record<number, string>> = {
  1: "s",
  [logNumberField]: "n",
  3: "n",
  4: "n",
  5: "ns",
  6: "nn",
  7: "nnnss",
  9: "n",
};

/** Returns the log number that the edit sets, or undefined if it sets none or cannot be parsed. */
export function logNumberOf(edit: Uint8Array): number | undefined {
  let at = 0;
  let logNumber: number | undefined;
  const readNumber = (): number => {
    let value = 0;
    for (let scale = 1; at < edit.length; scale *= 128) {
      const byte = edit[at++] as number;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    return Number.NaN;
  };
  while (at < edit.length) {
    const field = readNumber();
    const shape = fields[field];
    if (shape === undefined) return undefined;
    for (const part of shape) {
      const value = readNumber();
      if (!Number.isSafeInteger(value)) return undefined;
      if (part === "s") at += value;
      else if (field === logNumberField) logNumber = value;
    }
  }
  return at === edit.length ? logNumber : undefined;
}
