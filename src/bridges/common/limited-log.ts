/** Limits the rate of a bridge's log, because clients can cause a line with each request. */

const linesMax = 50;
const windowMs = 10_000;

/** Passes on the first lines of each window, and reports the number of the others when the window ends. */
export function createLimitedLog(log: (text: string) => void): (text: string) => void {
  let lines = 0;
  const endWindow = (): void => {
    if (lines > linesMax) log(`${lines - linesMax} more messages were suppressed in ${windowMs / 1_000} s`);
    lines = 0;
  };
  return (text) => {
    if (lines === 0) setTimeout(endWindow, windowMs).unref();
    if (++lines <= linesMax) log(text);
  };
}
