/** A temporary PostgreSQL server on a Unix socket, and `psql` sessions with it. */
import { execFileSync, spawn } from "node:child_process";
import { chownSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";

/** Runs a statement that prints one line, and resolves with that line. Rejects on an error. */
export type Query = (sql: string) => Promise<string>;

export interface Postgres {
  /** The socket's directory, for PGHOST. The user is `postgres`. */
  readonly host: string;
  /** The session ends with the test. */
  connect(): Query;
  stop(): void;
}

const nobody = 65_534;

export function startPostgres(initdb: string): Postgres {
  const programs = dirname(realpathSync(initdb));
  const cwd = mkdtempSync(join(tmpdir(), "holdfast-postgres-"));
  // PostgreSQL refuses to run as root.
  const user = process.getuid?.() === 0 ? { uid: nobody, gid: nobody } : undefined;
  if (user !== undefined) chownSync(cwd, nobody, nobody);
  const options = { cwd, env: { PGDATA: "data", PGHOST: cwd, PGUSER: "postgres" }, ...user };
  const run = (program: string, ...args: string[]) => execFileSync(join(programs, program), args, options);
  run("initdb", "--no-sync", "--auth=trust", "--username=postgres");
  run("pg_ctl", "start", "--log=log", "-o", `-F -h '' -k '${cwd}'`);
  return {
    host: cwd,
    connect() {
      const psql = spawn(join(programs, "psql"), ["-XAt", "--set=ON_ERROR_STOP=1"], options);
      onTestFinished(() => void psql.kill());
      const lines = createInterface({ input: psql.stdout })[Symbol.asyncIterator]();
      const errors = psql.stderr.toArray();
      return async (sql) => {
        psql.stdin.write(`${sql};\n`);
        const { done, value } = await lines.next();
        if (done) throw new Error((await errors).join(""));
        return value;
      };
    },
    stop() {
      run("pg_ctl", "stop", "--mode=immediate");
      rmSync(cwd, { recursive: true });
    },
  };
}
