/** Injects an error into one operation on snapshot files, so that a test can try each in turn. */
export class FailingFiles {
  /** The number of operations that still succeed. Negative once the error has been injected. */
  remaining = Infinity;
  readonly error = new Error("EIO");

  /** Wraps `SnapshotFiles`, and the unfinished files that it creates. */
  wrap<T extends object>(files: T): T {
    return new Proxy(files, {
      get: (target, name) => {
        const method: unknown = Reflect.get(target, name);
        if (typeof method !== "function" || name === "close") return method;
        return (...args: unknown[]) => {
          // `read` takes an optional buffer after its callback.
          const position = args.findIndex((arg) => typeof arg === "function");
          const done = args.splice(position)[0] as (error: unknown, result?: object) => void;
          method(...args, (error: unknown, result: object) => {
            if (this.remaining-- === 0) done(this.error);
            else done(error, name === "create" ? this.wrap(result) : result);
          });
        };
      },
    });
  }
}
