// The client's token. It is kept only in the tab's session storage, never in a URL or a cookie.

const KEY = "troupe.token";

/** Returns the token of this tab, if the user has signed in. */
export function storedToken(): string | null {
  return sessionStorage.getItem(KEY);
}

/** Stores the token, or forgets it. */
export function storeToken(token: string | null): void {
  if (token === null) sessionStorage.removeItem(KEY);
  else sessionStorage.setItem(KEY, token);
}
