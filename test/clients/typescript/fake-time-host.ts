import { afterOn, type ClientHost, machineHost } from "../../../src/clients/typescript/host.ts";

/** Unlike `machineHost`, follows `vi.useFakeTimers()`. */
export const fakeTimeHost: ClientHost = {
  ...machineHost,
  after: afterOn(globalThis),
  readClocks: () => ({ monotonicMs: performance.now(), wallMs: Date.now() }),
};
