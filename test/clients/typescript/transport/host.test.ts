import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { fakeTimeHost } from "../fake-time-host.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const monthMs = 30 * 86_400_000;

it("a timer fires on time even if its delay exceeds the setTimeout maximum", () => {
  const [ran, never] = [vi.fn<() => void>(), vi.fn<() => void>()];
  fakeTimeHost.after(monthMs, ran);
  fakeTimeHost.after(Infinity, never);
  const cancel = fakeTimeHost.after(monthMs, never);

  vi.advanceTimersByTime(monthMs - 1);
  expect(ran).not.toHaveBeenCalled();
  cancel();
  vi.advanceTimersByTime(1);

  expect(ran).toHaveBeenCalledOnce();
  expect(never).not.toHaveBeenCalled();
});
