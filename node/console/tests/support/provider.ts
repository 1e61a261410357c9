// Runs an OpenID provider on loopback, with the console as its only client.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type Configuration, Provider } from "oidc-provider";

export const CLIENT_ID = "troupe-console";
export const CLIENT_SECRET = "s3cret+with/odd:characters";
const RESOURCE = "urn:troupe";
/** Nodes accept a token for this long after its expiry. */
const LEEWAY_SECONDS = 60;

/** The groups of each account. */
const ACCOUNTS: Record<string, string[]> = { ada: ["on-call"], guest: [] };

export interface ProviderOptions {
  /** How long nodes accept an access token. */
  tokenSeconds?: number;
  /** Issues refresh tokens, each of which is valid only once. */
  refresh?: boolean;
  /** Offers an `end_session_endpoint`. */
  signOut?: boolean;
  /** Claims that replace those of the access token. */
  claims?: Record<string, string>;
  format?: "jwt" | "opaque";
  /** Makes the client confidential, with this as the provider's only way to send `CLIENT_SECRET`. */
  authentication?: "client_secret_basic" | "client_secret_post";
}

// The library's own pages load a font from another host.
const html = (body: string): string => `<!doctype html><html lang="en"><title>Provider</title>${body}</html>`;
const LOGIN_PAGE = html(`<form><label>Account <input name="account"></label>
  <button name="answer" value="allow">Allow</button> <button name="answer" value="deny">Deny</button></form>`);

function configuration(origin: string, options: ProviderOptions): Configuration {
  const { tokenSeconds = 600, refresh = false, signOut = false, claims, format = "jwt", authentication } = options;
  const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ format: "jwk" });
  const callback = `${origin}/console/callback`;
  return {
    clients: [
      {
        client_id: CLIENT_ID,
        client_secret: authentication && CLIENT_SECRET,
        token_endpoint_auth_method: authentication ?? "none",
        grant_types: ["authorization_code", "refresh_token"],
        redirect_uris: [callback],
        post_logout_redirect_uris: [callback],
        id_token_signed_response_alg: "ES256",
      },
    ],
    clientAuthMethods: [authentication ?? "none"],
    clientBasedCORS: (_, from) => !authentication && from === origin,
    jwks: { keys: [{ ...key, kid: randomUUID() }] },
    cookies: { keys: [randomUUID()] },
    claims: { openid: ["sub"], profile: ["groups"] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: ACCOUNTS[sub] }) }),
    extraTokenClaims: (_, token) => ({ groups: "accountId" in token ? ACCOUNTS[token.accountId] : [] }),
    formats: {
      customizers: {
        jwt(_, __, jwt) {
          Object.assign(jwt.payload, { exp: Number(jwt.payload.exp) - LEEWAY_SECONDS }, claims);
        },
      },
    },
    issueRefreshToken: () => refresh,
    rotateRefreshToken: true,
    ttl: { AccessToken: tokenSeconds, IdToken: 600, RefreshToken: 600, Grant: 600, Session: 600, Interaction: 600 },
    renderError: (context, { error, error_description }) => void (context.body = `${error}: ${error_description}`),
    features: {
      devInteractions: { enabled: false },
      resourceIndicators: {
        enabled: true,
        defaultResource: () => RESOURCE,
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({
          scope: "profile",
          audience: "troupe",
          accessTokenFormat: format,
          jwt: { sign: { alg: "ES256" } },
        }),
      },
      rpInitiatedLogout: {
        enabled: signOut,
        logoutSource(context, form) {
          context.body = html(`${form}<button form="op.logoutForm" name="logout" value="yes">End session</button>`);
        },
      },
    },
  };
}

export class IdentityProvider {
  readonly url: string;
  /** The number of refresh tokens that were redeemed. */
  renewals = 0;
  /** Closes the connection of every request whose path matches. */
  outage?: RegExp;
  readonly #server: Server;
  readonly #provider: Provider;
  readonly #grants: string[] = [];

  /** Starts a provider for the console at `origin`. */
  static async start(origin: string, options: ProviderOptions): Promise<IdentityProvider> {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    return new IdentityProvider(server, configuration(origin, options));
  }

  private constructor(server: Server, settings: Configuration) {
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    this.#server = server;
    this.#provider = new Provider(this.url, settings);
    this.#provider.on("refresh_token.consumed", () => this.renewals++);
    const handle = this.#provider.callback();
    server.on("request", (request, response) => {
      const path = request.url ?? "";
      if (this.outage?.test(path)) request.socket.destroy();
      else void (path.startsWith("/interaction/") ? this.#interact(request, response) : handle(request, response));
    });
  }

  /** Withdraws all consents, which invalidates their refresh tokens. */
  async revokeGrants(): Promise<void> {
    for (const id of this.#grants.splice(0)) await (await this.#provider.Grant.find(id))?.destroy();
  }

  async stop(): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, "close");
  }

  async #interact(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const form = new URL(request.url ?? "", this.url).searchParams;
    if (!form.has("answer")) return void response.setHeader("Content-Type", "text/html").end(LOGIN_PAGE);
    if (form.get("answer") === "deny") {
      const result = { error: "access_denied", error_description: "the user declined" };
      return this.#provider.interactionFinished(request, response, result);
    }
    const accountId = form.get("account") ?? "";
    const grant = new this.#provider.Grant({ accountId, clientId: CLIENT_ID });
    grant.addOIDCScope("openid profile");
    grant.addResourceScope(RESOURCE, "profile");
    const grantId = await grant.save();
    this.#grants.push(grantId);
    return this.#provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId } });
  }
}
