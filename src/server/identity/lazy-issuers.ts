/** Loads the JWT code when the first issuer is configured. A node without issuers never loads it. */
import { errorMessageOf } from "../../base/error-message.ts";
import type { Logger } from "../../base/logger.ts";
import type { IssuerConfig } from "../config/types.ts";
import type { JwtVerifier } from "./contract.ts";
import type { Issuers } from "./issuers.ts";

export class LazyIssuers {
  readonly #dataPath: string;
  readonly #log: Logger;
  #issuers: Issuers | undefined;
  #configs: readonly IssuerConfig[] = [];
  #isClosed = false;

  constructor(dataPath: string, log: Logger) {
    this.#dataPath = dataPath;
    this.#log = log;
  }

  get verifier(): JwtVerifier | undefined {
    return this.#issuers;
  }

  async configure(configs: readonly IssuerConfig[]): Promise<void> {
    this.#configs = configs;
    if (this.#issuers === undefined && configs.length > 0) {
      const module = await import("./issuers.ts");
      this.#issuers ??= new module.Issuers(this.#dataPath, this.#log);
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

  close(): void {
    this.#isClosed = true;
    this.#issuers?.close();
  }
}
