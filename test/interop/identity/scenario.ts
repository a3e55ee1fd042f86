/** Takes the four clients and the CLI, authenticated by a real issuer's JWTs, through a rotation and a failover. */
import { execFileSync } from "node:child_process";
import { copyFileSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { decodeProtectedHeader } from "jose";
import { expect } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import { program, root } from "../../support/root.ts";
import type { SecuredCluster } from "../../support/secured-cluster.ts";
import { until } from "../../support/wait.ts";
import { createGoProject, goEnvironment, goSkipReason } from "../go/go.ts";
import { compileJava, javaSkipReason, quickStart } from "../java/java.ts";

export const hasClients = goSkipReason === undefined && javaSkipReason() === undefined;

export interface RealIssuer {
  /** Its entry in `security.issuers`. */
  readonly config: object;
  /** The token that its JWTs map to. */
  readonly tokenName: string;
  issue(): Promise<string>;
  /** Signs with a new key from now on, and withdraws the old one. */
  rotateKey(): Promise<void>;
  stop(): Promise<void>;
}

export async function rotateAndFailOver(secured: SecuredCluster, issuer: RealIssuer): Promise<void> {
  const { cluster } = secured;
  const tokenFile = join(cluster.directory, "jwt");
  const renewJwt = async (): Promise<void> => {
    writeFileSync(`${tokenFile}.new`, await issuer.issue());
    renameSync(`${tokenFile}.new`, tokenFile);
  };
  const queue = async (): Promise<readonly unknown[]> => {
    const { queue: waiters = [] } = JSON.parse(await secured.admin("show", "app/gate", "-o", "json"));
    return waiters.map(({ token, sessionRef }: Record<string, unknown>) => ({ token, sessionRef }));
  };
  const commands = buildWorkers(cluster.directory);
  secured.configure({ issuers: [issuer.config] });
  await secured.start();
  await secured.admin("token", "set", issuer.tokenName, "acquire:app/", "--no-secret");
  const token = readFileSync(join(secured.tls, "admin.token"), "utf8");
  const admin = createHoldfast({ endpoints: secured.urls, ca: join(secured.tls, "ca.crt"), token });
  const gate = await admin.lock("app/gate");
  await renewJwt();
  const environment = { ...secured.environment(tokenFile), PYTHONPATH: join(root, "src/clients/python") };
  const workers = commands.map(([file = "", ...args]) => startFile(file, args, { environment }));
  await until(async () => {
    expectRunning(workers);
    return (await queue()).length === workers.length;
  });
  const before = await queue();

  await issuer.rotateKey();
  await renewJwt();
  for (const url of secured.urls) {
    const whoami = await secured.run(tokenFile, "whoami", "--endpoint", url, "--timeout", "2m");
    expect(whoami).toMatchObject({ code: 0, stdout: expect.stringContaining(issuer.tokenName) });
  }
  const { kid } = decodeProtectedHeader(readFileSync(tokenFile, "utf8"));
  for (const { dataPath } of cluster.nodes)
    await until(() => readFileSync(join(dataPath, "issuer-keys.json"), "utf8").includes(`"${kid}"`));
  await issuer.stop();
  const leader = await secured.leader();
  await leader.kill();
  leader.start();
  await secured.leader();

  expect(before).toEqual(workers.map(() => ({ token: issuer.tokenName, sessionRef: expect.any(String) })));
  expect(await queue()).toEqual(before);
  await gate.release();
  await admin.close();
  expect(await Promise.all(workers.map(({ ended }) => ended))).toMatchObject(
    workers.map(() => ({ code: 0 })),
  );
}

function expectRunning(workers: readonly RunningProcess[]): void {
  for (const { child, stderr } of workers) expect(child.exitCode, stderr()).toBeNull();
}

/** Returns one command per client. */
function buildWorkers(directory: string): readonly (readonly string[])[] {
  const source = (name: string): string => join(root, "test/interop/identity", name);
  const cwd = join(directory, "go");
  createGoProject(cwd);
  copyFileSync(source("worker.go"), join(cwd, "main.go"));
  execFileSync("go", ["build", "-o", "worker", "."], { cwd, env: { ...process.env, ...goEnvironment } });
  const run = [process.execPath, program, "run"];
  return [
    [process.execPath, source("worker.mjs")],
    ["python3", "-B", source("worker.py")],
    [join(cwd, "worker")],
    ["java", ...quickStart, "-cp", compileJava([source("Worker.java")]), "Worker"],
    [...run, "app/cli", "--", ...run, "app/gate", "--", "true"],
  ];
}
