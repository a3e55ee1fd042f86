/**
 * The bridge's password. Every local user can connect to loopback, so a request must prove that its sender
 * can read a private file in the state directory. No state can have that file's name (`fileNameOf`).
 */
import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import { existsSync, linkSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { shellQuote } from "../../base/shell-quote.ts";

export interface Password {
  readonly path: string;
  /** The shell command that passes the password to OpenTofu and Terraform. */
  readonly exportCommand: string;
  /** Checks an Authorization header in constant time. The user name is ignored. */
  accepts(authorization: string | undefined): boolean;
}

/** Reads the directory's password, generating it if there is none. Throws if the file is not private. */
export function loadPassword(directory: string): Password {
  const path = join(directory, "password");
  if (!existsSync(path)) generate(path);
  const { mode, uid } = statSync(path);
  // Windows has neither user IDs nor these permission bits.
  if (process.geteuid !== undefined && (uid !== process.geteuid() || (mode & 0o077) !== 0))
    throw new Error(`${path} is accessible to another user. Delete it to generate a new password.`);
  const password = readFileSync(path, "utf8").trim();
  if (password === "") throw new Error(`${path} is empty. Delete it to generate a new password.`);
  const expected = hashOf(password);
  return {
    path,
    exportCommand: `export TF_HTTP_USERNAME=holdfast TF_HTTP_PASSWORD="$(cat ${shellQuote(path)})"`,
    accepts(authorization = "") {
      const [, encoded = ""] = /^Basic +(\S+)$/i.exec(authorization) ?? [];
      const [, given = ""] = /^[^:]*:(.*)$/.exec(Buffer.from(encoded, "base64").toString()) ?? [];
      return timingSafeEqual(hashOf(given), expected);
    },
  };
}

/** A link never replaces a file, so bridges that start together all read the first complete password. */
function generate(path: string): void {
  const temporary = `${path}.${randomBytes(8).toString("hex")}`;
  try {
    writeFileSync(temporary, `${randomBytes(32).toString("hex")}\n`, {
      flag: "wx",
      mode: 0o600,
      flush: true,
    });
    linkSync(temporary, path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  } finally {
    rmSync(temporary, { force: true });
  }
}

function hashOf(password: string): Buffer {
  return createHash("sha256").update(password).digest();
}
