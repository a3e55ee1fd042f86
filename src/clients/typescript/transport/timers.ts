/**
 * The real timers, captured at import. An application's tests may replace the global ones, but a client of a
 * real cluster must keep renewing in real time.
 */
import * as timers from "node:timers";

export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers;
