import type { ClientCall, ClientOwner } from "./registry.ts";
export declare class Nesting {
    /** Returns the calls whose running callbacks enclose the caller, outermost first. */
    enclosing(): readonly ClientCall[];
    /** Runs the callback of `call`. */
    run<T>(call: ClientCall, work: () => T): T;
}
/** Returns the owner that the call may join, if any. */
export declare function enclosingOwner({ enclosing }: ClientCall): ClientOwner | undefined;
/**
 * Returns the first of `names` that an enclosing callback holds, in any mode. The mode is ignored because the
 * cluster would let an owner with a shared hold wait for an exclusive hold on the same lock, which would
 * deadlock. A hold from `lock()` counts as its callback's, because the caller may be the code that holds it.
 * That does not matter to `tryLock`.
 */
export declare function heldAlready({ enclosing, isTry }: ClientCall, names: readonly string[]): string | undefined;
