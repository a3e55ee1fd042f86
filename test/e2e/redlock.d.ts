/** Minimal type declarations for two packages that ship no types or do not export them. */
declare module "redlock" {
  import type { EventEmitter } from "node:events";
  import type { Redis } from "ioredis";

  interface Held {
    extend(ms: number): Promise<Held>;
    release(): Promise<unknown>;
  }
  export default class Redlock extends EventEmitter {
    constructor(
      clients: readonly Redis[],
      settings: { readonly retryCount: number; readonly retryDelay: number },
    );
    acquire(names: readonly string[], ms: number): Promise<Held>;
    using<T>(names: readonly string[], ms: number, routine: () => Promise<T>): Promise<T>;
  }
}

declare module "redlock-4" {
  import type { EventEmitter } from "node:events";
  import type { Redis } from "ioredis";
  export default class Redlock extends EventEmitter {
    constructor(
      clients: readonly Redis[],
      settings: { readonly retryCount: number; readonly retryDelay: number },
    );
    lock(name: string, ms: number): Promise<{ readonly value: string | null; unlock(): Promise<void> }>;
  }
}
