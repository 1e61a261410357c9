// The OpenID Connect authorization code flow with PKCE. If the client has a secret, the token endpoint is a path on
// the node, which adds the secret. This module loads on demand.
import * as oauth from "oauth4webapi";
import { readClaims } from "../lib/jwt";
import { CALLBACK } from "../lib/paths";
import type { Provider, ProviderSession } from "../lib/token";
import { ApiError, localError } from "./errors";

const ATTEMPT_KEY = "troupe.sign-in";
const TIMEOUT_MS = 15_000;
/** How long before its expiry a token is renewed, unless that is more than half of its lifetime. */
const RENEWAL_MARGIN_MS = 60_000;
/** The node checks the expiry of tokens itself, so the browser's clock need not be exact. */
const CLOCK_TOLERANCE_SECONDS = 300;
/** The ID token comes directly from the provider, so its signature is not checked here and any algorithm will do. */
const ALGORITHMS = [
  ...["RS", "PS", "ES", "HS"].flatMap((family) => [256, 384, 512].map((bits) => `${family}${bits}`)),
  "EdDSA",
  "Ed25519",
];

/** A sign-in for which the browser has left for the provider. */
export interface Attempt {
  provider: Provider;
  state: string;
  nonce: string;
  verifier: string;
  /** The path, query and fragment of the page that the user wanted. */
  returnTo: string;
}

export interface Credentials {
  token: string;
  session: ProviderSession;
}

const redirectUri = (): string => location.origin + CALLBACK;

function withParameters(endpoint: string, parameters: Record<string, string | false | undefined>): string {
  const url = new URL(endpoint);
  // Navigating to a `javascript:` address would run it with the console's origin.
  oauth.checkProtocol(url, false);
  for (const [name, value] of Object.entries(parameters)) if (value) url.searchParams.set(name, value);
  return url.href;
}

function partiesOf({ issuer, token_endpoint, client_id }: Provider): [oauth.AuthorizationServer, oauth.Client] {
  const endpoint = token_endpoint ? new URL(token_endpoint, location.origin).href : undefined;
  return [
    { issuer, token_endpoint: endpoint, id_token_signing_alg_values_supported: ALGORITHMS },
    { client_id, [oauth.clockTolerance]: CLOCK_TOLERANCE_SECONDS },
  ];
}

function requestOptions({ label, issuer, token_endpoint }: Provider): oauth.TokenEndpointRequestOptions {
  const isOnNode = token_endpoint?.startsWith("/") ?? false;
  const hint = isOnNode
    ? "Try again. If that fails, tell an administrator."
    : `Try again. If the provider is running, check that it allows cross-origin requests from \`${location.origin}\`.`;
  const unreachable = (detail: string): ApiError => localError(0, `Cannot reach ${label}`, detail, hint);
  return {
    // Nodes accept an issuer without TLS only on a loopback address, and browsers require the same of this page.
    [oauth.allowInsecureRequests]: isOnNode || issuer.startsWith("http:"),
    async [oauth.customFetch](url, init) {
      const response = await fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => {
        throw unreachable(`\`${url}\` did not respond.`);
      });
      if (response.status < 500 && response.status !== 429) return response;
      const problem = isOnNode ? ((await response.json().catch(() => null)) as { detail?: string } | null) : null;
      throw unreachable(problem?.detail ?? `\`${url}\` responded with status ${response.status}.`);
    },
  };
}

/** Describes a failure of the protocol. */
function explain({ label }: Provider, error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError) {
    const reason = `${label} reported \`${error.error}\`${error.error_description ? `: ${error.error_description}` : "."}`;
    return error.error === "access_denied"
      ? localError(400, "Sign-in was cancelled or denied", reason, "Sign in again and allow access.")
      : localError(400, `${label} refused the sign-in`, reason, "Try again. If that fails, tell an administrator.");
  }
  const isClock = error instanceof oauth.OperationProcessingError && error.code === oauth.JWT_TIMESTAMP_CHECK;
  const hint = isClock
    ? "Check this computer's clock."
    : "Ask an administrator to check `console` in `access.toml`, including `secret` if the client has one.";
  return localError(400, `Invalid response from ${label}`, error instanceof Error ? error.message : `${error}`, hint);
}

function signOutUrl(provider: Provider, idToken: string | undefined): string | undefined {
  const { end_session_endpoint, client_id, token, audience } = provider;
  if (!end_session_endpoint) return undefined;
  // An ID token that the nodes would accept must stay out of the browser's history.
  const isCredential = token === "id" || audience === client_id;
  return withParameters(end_session_endpoint, {
    client_id,
    post_logout_redirect_uri: redirectUri(),
    id_token_hint: !isCredential && idToken,
  });
}

function lifetimeSeconds(token: string): number | undefined {
  const { exp, iat } = readClaims(token) ?? {};
  return typeof exp === "number" ? exp - (typeof iat === "number" ? iat : Date.now() / 1000) : undefined;
}

/** Selects the token for the API. A renewal may omit the refresh token and the ID token, which then stay valid. */
function credentialsOf(previous: ProviderSession, response: oauth.TokenEndpointResponse): Credentials {
  const { provider } = previous;
  const isId = provider.token === "id";
  const token = isId ? response.id_token : response.access_token;
  if (!token) throw new Error("The response contains no ID token.");
  const seconds = (isId ? undefined : response.expires_in) ?? lifetimeSeconds(token);
  const session: ProviderSession = {
    provider,
    refreshToken: response.refresh_token ?? previous.refreshToken,
    signOutUrl: response.id_token ? signOutUrl(provider, response.id_token) : previous.signOutUrl,
  };
  if (seconds !== undefined && seconds > 0) {
    session.expiresAtMs = Date.now() + seconds * 1000;
    session.renewAtMs = session.expiresAtMs - Math.min(RENEWAL_MARGIN_MS, seconds * 500);
  }
  return { token, session };
}

/** Not every provider supports `login`, so a configured prompt that lets the user change the account is kept. */
function promptOf({ parameters }: Provider, reauthenticate: boolean): string | undefined {
  const prompt = parameters?.prompt;
  return reauthenticate && !prompt?.includes("select_account") ? "login" : prompt;
}

/** Sends the browser to the provider. With `reauthenticate`, the provider asks who the user is even if it knows. */
export async function redirectToProvider(provider: Provider, reauthenticate: boolean): Promise<void> {
  const attempt: Attempt = {
    provider,
    state: oauth.generateRandomState(),
    nonce: oauth.generateRandomNonce(),
    verifier: oauth.generateRandomCodeVerifier(),
    returnTo: location.pathname + location.search + location.hash,
  };
  const url = withParameters(provider.authorization_endpoint ?? "", {
    // Some providers, such as Auth0, issue a JWT only for a named audience. The others ignore the parameter.
    audience: provider.token === "access" && provider.audience,
    ...provider.parameters,
    response_type: "code",
    client_id: provider.client_id,
    redirect_uri: redirectUri(),
    scope: provider.scope,
    state: attempt.state,
    nonce: attempt.nonce,
    code_challenge: await oauth.calculatePKCECodeChallenge(attempt.verifier),
    code_challenge_method: "S256",
    prompt: promptOf(provider, reauthenticate),
  });
  sessionStorage.setItem(ATTEMPT_KEY, JSON.stringify(attempt));
  location.assign(url);
}

/** Returns this tab's sign-in in progress and forgets it, so that a response can be used only once. */
export function takeAttempt(): Attempt | null {
  const attempt = sessionStorage.getItem(ATTEMPT_KEY);
  sessionStorage.removeItem(ATTEMPT_KEY);
  return JSON.parse(attempt ?? "null") as Attempt | null;
}

/** Checks the parameters with which the provider sent the browser back, and exchanges the code for tokens. */
export async function exchangeCode(attempt: Attempt | null, parameters: URLSearchParams): Promise<Credentials> {
  if (!attempt || attempt.state !== parameters.get("state")) {
    const detail = "The response from the identity provider does not match a sign-in that was started in this tab.";
    throw localError(400, "Sign-in could not be verified", detail, "Sign in again, and finish in the same tab.");
  }
  const { provider, state, nonce, verifier } = attempt;
  const [server, client] = partiesOf(provider);
  try {
    const response = await oauth.authorizationCodeGrantRequest(
      server,
      client,
      oauth.None(),
      oauth.validateAuthResponse(server, client, parameters, state),
      redirectUri(),
      verifier,
      requestOptions(provider),
    );
    const tokens = await oauth.processAuthorizationCodeResponse(server, client, response, { expectedNonce: nonce });
    return credentialsOf({ provider }, tokens);
  } catch (error) {
    throw explain(provider, error);
  }
}

/** Obtains a new token. The error is transient if the provider could not be reached. */
export async function refresh(session: ProviderSession, refreshToken: string): Promise<Credentials> {
  const [server, client] = partiesOf(session.provider);
  try {
    const options = requestOptions(session.provider);
    const response = await oauth.refreshTokenGrantRequest(server, client, oauth.None(), refreshToken, options);
    return credentialsOf(session, await oauth.processRefreshTokenResponse(server, client, response));
  } catch (error) {
    throw explain(session.provider, error);
  }
}
