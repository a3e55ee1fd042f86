/** Waits for a time or for a condition. */

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

/** Polls until the condition is true, less often the longer it takes. Bounded only by the test's timeout. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  for (let delayMs = 2; !(await condition()); delayMs = Math.min(50, 1.1 * delayMs)) await pause(delayMs);
}
