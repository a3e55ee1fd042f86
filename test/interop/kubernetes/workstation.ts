/** An operator's shell. It has its own home and kubeconfig, so it can reach only the cluster that a test configures. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { program } from "../../support/root.ts";

export class Workstation {
  readonly directory: string;
  /** Comes first on the `PATH`. */
  readonly bin: string;
  readonly environment: Readonly<Record<string, string>>;
  /** The command that runs each shell, for example in other namespaces. */
  protected wrapper: readonly string[] = [];

  constructor(directory: string) {
    this.directory = directory;
    this.bin = join(directory, "bin");
    this.environment = {
      PATH: `${this.bin}:${process.env["PATH"]}`,
      HOME: directory,
      KUBECONFIG: join(directory, "kubeconfig"),
    };
    mkdirSync(this.bin);
    const launcher = `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`;
    writeFileSync(join(this.bin, "holdfast"), launcher, { mode: 0o755 });
  }

  /** Runs a script in `directory` and returns its stdout. Rejects with its stderr if a command fails. */
  shell(script: string, input = ""): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { cwd: this.directory, env: this.environment, maxBuffer: Infinity };
      const words = [...this.wrapper, "bash", "-e", "-o", "pipefail", "-c", script];
      const child = execFile("env", words, options, (error, out, err) => {
        if (error === null) resolve(out);
        else reject(new Error(`${err}${out}\nin: ${script}`));
      });
      child.stdin?.on("error", () => {}).end(input);
    });
  }

  async get<T>(what: string): Promise<T> {
    return JSON.parse(await this.shell(`kubectl get ${what} -o json`));
  }
}
