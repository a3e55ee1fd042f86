/** The journal's folder on disk. All I/O runs on the thread pool, one operation at a time per caller. */
import { constants } from "node:fs";
import {
  type FileHandle,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  truncate,
} from "node:fs/promises";
import { join } from "node:path";
import { syncDirectoryAsync } from "../storage/files.ts";
import type { JournalFiles, JournalWrite, StoredJournal } from "./contract.ts";

const manifestName = "manifest";

/** Rejects on an I/O error. A missing folder is an empty journal. */
export async function readStoredJournal(folder: string): Promise<StoredJournal> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const names = await readdir(folder);
  const manifest = names.includes(manifestName)
    ? await readFile(join(folder, manifestName), "utf8")
    : undefined;
  return { manifest, names };
}

/** Cuts off what a crash left after a file's committed bytes. A search reports a file that is unusable. */
export async function dropUncommitted(folder: string, name: string, bytes: number): Promise<void> {
  const path = join(folder, name);
  const size = await stat(path).then(
    (found) => found.size,
    () => 0,
  );
  if (size > bytes) await truncate(path, bytes).catch(() => undefined);
}

export function journalFilesIn(folder: string): JournalFiles {
  return {
    write: (write, done) => void commit(folder, write).then(() => done(undefined), done),
    read: (name, bytesMax, done) => void readStart(join(folder, name), bytesMax).then(done, done),
  };
}

async function commit(folder: string, { remove, append, manifest }: JournalWrite): Promise<void> {
  // An operator may have deleted the folder to free space. Never recreate the data directory around it.
  await mkdir(folder, { mode: 0o700 }).catch(() => undefined);
  for (const name of remove) await rm(join(folder, name), { force: true, recursive: true });
  for (const { name, offset, bytes } of append) await writeAt(join(folder, name), offset, bytes);
  const temporary = join(folder, `${manifestName}.new`);
  await writeAt(temporary, 0, Buffer.from(manifest));
  await rename(temporary, join(folder, manifestName));
  await syncDirectoryAsync(folder);
}

function writeAt(path: string, offset: number, bytes: Buffer): Promise<void> {
  const { O_WRONLY, O_APPEND, O_CREAT, O_TRUNC } = constants;
  return withFile(path, O_WRONLY | (offset === 0 ? O_CREAT | O_TRUNC : O_APPEND), async (file) => {
    const { size } = await file.stat();
    if (size !== offset) throw new Error(`${path} has ${size} bytes instead of ${offset}`);
    await file.writeFile(bytes);
    await file.datasync();
  });
}

function readStart(path: string, bytesMax: number): Promise<Buffer> {
  return withFile(path, constants.O_RDONLY, async (file) => {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(bytesMax), 0, bytesMax, 0);
    return buffer.subarray(0, bytesRead);
  });
}

async function withFile<T>(path: string, flags: number, use: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await open(path, flags, 0o600);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}
