// Presents a new token to the node, and explains why a token from an identity provider was refused.
import { api, rejected } from "../../api/client";
import { type ApiError, localError } from "../../api/errors";
import { queryClient } from "../../api/queries";
import { readClaims } from "../../lib/jwt";
import { createSignal } from "../../lib/signal";
import { type Provider, type ProviderSession, storeToken } from "../../lib/token";

export interface Failure {
  error: unknown;
  /** Set if the provider issued a token and the node refused it. */
  refused?: { provider: Provider; claims?: Record<string, unknown> };
}

/** Why the latest sign-in with an identity provider failed. */
export const failure = createSignal<Failure | undefined>(undefined);

/** Makes a token the tab's own if the node accepts it. */
export async function signIn(token: string, session?: ProviderSession): Promise<void> {
  await api.GET("/v1/whoami", { headers: { Authorization: `Bearer ${token}` } });
  storeToken(token, session);
  // The cache holds what the previous token was allowed to read.
  queryClient.clear();
  failure.set(undefined);
  rejected.set(false);
}

function refusalError({ label, issuer, audience }: Provider, claims: Record<string, unknown> | undefined): ApiError {
  const title = "The cluster does not accept this provider's tokens";
  if (!claims) {
    const hint = 'An administrator must make the provider issue JWTs, or set `token = "id"` in `access.toml`.';
    return localError(401, title, `${label} issued an access token that is not a JWT.`, hint);
  }
  if (claims.iss !== issuer) {
    const hint = "An administrator must correct `url` in `access.toml`, or the provider's settings.";
    return localError(401, title, `The token's issuer is \`${String(claims.iss)}\` instead of \`${issuer}\`.`, hint);
  }
  if (![claims.aud].flat().includes(audience)) {
    const hint = "An administrator must check `audience` and `scope` in `access.toml`. The node's log has details.";
    return localError(401, title, `${label} issued a token without the audience \`${audience}\`.`, hint);
  }
  return localError(
    401,
    "This account has no access",
    `${label} signed you in, but the cluster does not admit this account.`,
    "Ask an administrator for an entry in `access.toml` that matches your claims. The node's log has the exact reason.",
  );
}

/** Describes the refusal of a token. The node tells clients no reason, so this derives it from the claims. */
export function refusal(provider: Provider, token: string): Failure {
  const claims = readClaims(token);
  return { error: refusalError(provider, claims), refused: { provider, claims } };
}
