// The client's credentials. They are kept only in the tab's session storage, never in a URL or a cookie.
import type { components } from "../../generated/schema";

const TOKEN_KEY = "troupe.token";
const SESSION_KEY = "troupe.session";

export type Provider = components["schemas"]["SignInProvider"];

/** What accompanies a token that the console obtained from an identity provider. */
export interface ProviderSession {
  provider: Provider;
  refreshToken?: string;
  /** When to renew the token and when it expires, by this browser's clock. Absent if the lifetime is unknown. */
  renewAtMs?: number;
  expiresAtMs?: number;
  /** The address that ends the session at the provider. */
  signOutUrl?: string;
}

/** Returns the token of this tab, if the user has signed in. */
export function storedToken(): string | null {
  return sessionStorage.getItem(TOKEN_KEY);
}

/** Returns the session of this tab, if the user has signed in with an identity provider. */
export function storedSession(): ProviderSession | null {
  return JSON.parse(sessionStorage.getItem(SESSION_KEY) ?? "null") as ProviderSession | null;
}

/** Replaces the token and its session, or forgets both. */
export function storeToken(token: string | null, session?: ProviderSession): void {
  if (token === null) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
  if (session) sessionStorage.setItem(SESSION_KEY, JSON.stringify(session));
  else sessionStorage.removeItem(SESSION_KEY);
}
