/** The controller's side of the ledger file: appends its own lines, and follows those of the applications. */
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { type ControllerLine, Ledger } from "./ledger.ts";

export class LedgerFile {
  readonly ledger = new Ledger();
  /** Opened for appending. It is the applications' stdout. */
  readonly descriptor: number;
  readonly #buffer = Buffer.alloc(1 << 16);
  readonly #timer = setInterval(() => this.write({ kind: "tick" }), 100);
  #offset = 0;

  constructor(path: string) {
    this.descriptor = openSync(path, "a+");
  }

  /** Afterwards, `ledger` has this line and all before it. */
  write(line: ControllerLine): void {
    writeSync(this.descriptor, `${JSON.stringify({ ...line, ms: Date.now() })}\n`);
    for (;;) {
      const length = readSync(this.descriptor, this.#buffer, { position: this.#offset });
      const end = this.#buffer.subarray(0, length).lastIndexOf("\n");
      if (end < 0) return;
      this.#offset += end + 1;
      for (const text of this.#buffer.toString("utf8", 0, end).split("\n")) this.ledger.add(text);
    }
  }

  close(): void {
    clearInterval(this.#timer);
    closeSync(this.descriptor);
  }
}
