/** The force-unlock command that messages recommend. */
import { shellQuote } from "../base/shell-quote.ts";

/** The command names the hold by its fencing token, so running it late or twice cannot affect the next holder. */
export function forceUnlockCommand(name: string, fence: number, reason: string): string {
  const options = `--fence ${fence} --holder-is-gone --reason ${shellQuote(reason)}`;
  return name.startsWith("-")
    ? `holdfast revoke ${options} -- ${shellQuote(name)}`
    : `holdfast revoke ${shellQuote(name)} ${options}`;
}
