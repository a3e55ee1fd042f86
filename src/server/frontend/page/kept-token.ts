/** Keeps the access token in the tab's session storage. A browser that blocks site data throws on any access. */
const key = `holdfast-token ${window.location.pathname}`;

export function keptToken(): string | undefined {
  try {
    return sessionStorage.getItem(key) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Undefined removes the token. */
export function keepToken(token: string | undefined): void {
  try {
    if (token === undefined) sessionStorage.removeItem(key);
    else sessionStorage.setItem(key, token);
  } catch {
    // The token then lasts until the next reload.
  }
}
