/** Caches the token from an application's function, which is called again only after a node has rejected it. */
import { errorMessageOf } from "../../base/error-message.ts";
import { checkedToken, type TokenSource } from "./credentials.ts";
import { warnOnce } from "./options.ts";

export function createTokenSource(supply: () => string | Promise<string>, initial?: string): TokenSource {
  let current = initial;
  let pending: Promise<void> | undefined;
  const load = async (): Promise<void> => {
    try {
      current = checkedToken((await supply()).trim(), "the `token` function's result");
    } catch (error) {
      if (current === undefined) throw error;
      warnOnce(`the \`token\` function failed, so the last token stays in use: ${errorMessageOf(error)}`);
    }
  };
  return {
    get current() {
      return current;
    },
    refresh: () => (pending ??= load().finally(() => (pending = undefined))),
  };
}
