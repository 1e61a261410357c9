// Renews a token from an identity provider. Requests trigger the renewal, so it needs no timer and survives sleep.
import { storedSession, storedToken, storeToken } from "../lib/token";
import { ApiError, isTransient } from "./errors";

/** The pause after an attempt that did not reach the provider. */
const RETRY_MS = 5000;

let running: Promise<void> | undefined;
let retryAtMs = 0;

async function attempt(): Promise<void> {
  const [token, session] = [storedToken(), storedSession()];
  if (!session?.refreshToken || Date.now() < retryAtMs) return;
  // The user may sign out while the provider answers.
  const isCurrent = (): boolean => storedToken() === token;
  try {
    const { refresh } = await import("./oidc");
    const renewed = await refresh(session, session.refreshToken);
    if (isCurrent()) storeToken(renewed.token, renewed.session);
  } catch (error) {
    const isFinal = error instanceof ApiError && !isTransient(error);
    if (!isFinal) retryAtMs = Date.now() + RETRY_MS;
    else if (isCurrent()) storeToken(token, { ...session, refreshToken: undefined });
  }
}

/** Renews the token if possible. Callers share one attempt, because a refresh token may be valid only once. */
export function renewToken(): Promise<void> {
  return (running ??= attempt().finally(() => (running = undefined)));
}

/** Returns the token to send. It waits for a renewal only if the stored token has expired. */
export async function currentToken(): Promise<string | null> {
  const { renewAtMs = Infinity, expiresAtMs = Infinity } = storedSession() ?? {};
  if (Date.now() >= expiresAtMs) await renewToken();
  else if (Date.now() >= renewAtMs) void renewToken();
  return storedToken();
}
