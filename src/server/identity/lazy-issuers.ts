/** Loads the JWT code when the first issuer is configured. A node without issuers never loads it. */
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import type { MemberProblem } from "../../base/member-problems.ts";
import type { IssuerConfig } from "../config/types.ts";
import type { SendKeys } from "./contract.ts";
import type { Issuers } from "./issuers.ts";

export class LazyIssuers {
  readonly #dataPath: string;
  readonly #log: Logger;
  readonly #send: SendKeys;
  #issuers: Issuers | undefined;
  #configs: readonly IssuerConfig[] = [];
  #isClosed = false;

  constructor(dataPath: string, log: Logger, send: SendKeys) {
    this.#dataPath = dataPath;
    this.#log = log;
    this.#send = send;
  }

  get loaded(): Issuers | undefined {
    return this.#issuers;
  }

  problems(): readonly MemberProblem[] {
    const lacksKeys = this.#issuers?.statuses().some(({ isFailing, hasKeys }) => isFailing && !hasKeys);
    return lacksKeys === true ? ["issuer-keys"] : [];
  }

  async configure(configs: readonly IssuerConfig[]): Promise<void> {
    this.#configs = configs;
    if (this.#issuers === undefined && configs.length > 0) {
      const module = await import("./issuers.ts");
      this.#issuers ??= new module.Issuers(this.#dataPath, this.#log, this.#send);
    }
    // Another call may have replaced the list during the import.
    if (!this.#isClosed) this.#issuers?.configure(this.#configs);
  }

  /** Like `configure`, for a running node, which must survive if an upgrade has replaced the code on disk. */
  reload(configs: readonly IssuerConfig[]): void {
    this.configure(configs).catch((error: unknown) => {
      const text = `cannot apply security.issuers: ${errorMessageOf(error)}. Restart the node`;
      this.#log("warn", "restart-needed", { text });
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#issuers?.close();
  }
}
