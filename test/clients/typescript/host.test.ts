import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { machineHost } from "../../../src/clients/typescript/host.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const monthMs = 30 * 86_400_000;

it("a timer fires on time even if its delay exceeds the setTimeout maximum", () => {
  const [ran, never] = [vi.fn<() => void>(), vi.fn<() => void>()];
  machineHost.after(monthMs, ran);
  machineHost.after(Infinity, never);
  const cancel = machineHost.after(monthMs, never);

  vi.advanceTimersByTime(monthMs - 1);
  expect(ran).not.toHaveBeenCalled();
  cancel();
  vi.advanceTimersByTime(1);

  expect(ran).toHaveBeenCalledOnce();
  expect(never).not.toHaveBeenCalled();
});
