/** How a process relates to a session. Pure. */
/**
 * - `own`: this process opened the session, and so closes it and acknowledges its ended holds.
 * - `borrowed`: another process opened it, and may have holds in it that this one does not know.
 * - `named`: it is a named holder's, which all processes that use the name share.
 */
export type SessionKind = "own" | "borrowed" | "named";
