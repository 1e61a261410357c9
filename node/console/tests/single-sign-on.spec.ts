// Sign-in by redirect to an OpenID provider: renewal, expiry, sign-out and the ways in which it fails.

import type { Page } from "@playwright/test";
import { INSECURE_HOST, TOKEN_KEY } from "./support/browser.ts";
import { test as base, checkScreen, expect, type Schemas } from "./support/index.ts";
import { CLIENT_ID, CLIENT_SECRET, IdentityProvider, type ProviderOptions } from "./support/provider.ts";

type Options = ProviderOptions & { name?: string; token?: "access" | "id"; outage?: RegExp };

const test = base.extend<{ addProvider: (options?: Options) => Promise<IdentityProvider> }>({
  client: null,
  /** Starts a provider, and lets the members of its group `on-call` read every namespace. */
  addProvider: async ({ cluster, api }, provide) => {
    const [original, providers] = [cluster.access, [] as IdentityProvider[]];
    const listed = async (): Promise<Schemas["SignInProvider"][]> =>
      (await api.get<Schemas["SignInView"]>("/v1/sign-in")).providers;
    await provide(async ({ name = "Acme", token = "access", outage, ...options } = {}) => {
      const provider = await IdentityProvider.start(cluster.url, options);
      provider.outage = outage;
      providers.push(provider);
      const id = name.toLowerCase();
      cluster.writeSecret("client", `${CLIENT_SECRET}\n`);
      const more = options.authentication ? ', secret = "client", parameters = { access_type = "offline" }' : "";
      cluster.access += `
[issuer.${id}]
url = "${provider.url}"
console = { client_id = "${CLIENT_ID}", scope = "openid profile", token = "${token}", label = "${name}"${more} }

[who.${id}-on-call]
jwt = { issuer = "${id}", groups = "on-call" }
may = ["read *"]
`;
      await expect.poll(listed).toHaveLength(providers.length);
      return provider;
    });
    cluster.access = original;
    await Promise.all(providers.map((provider) => provider.stop()));
    await expect.poll(listed).toEqual([]);
  },
});

const ADDRESS = "/console/ns/default/instances?worker=Order&key_prefix=a%2Fb";

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const account = (page: Page) => page.getByRole("button", { name: /^Account: / });
const alert = (page: Page, text: string) => page.getByRole("alert").filter({ hasText: text });
const storedToken = (page: Page) => page.evaluate((key) => sessionStorage.getItem(key), TOKEN_KEY);

async function logIn(page: Page, name: string): Promise<void> {
  await page.getByLabel("Account", { exact: true }).fill(name);
  await button(page, "Allow").click();
}

async function signInAt(page: Page, address: string, name = "ada"): Promise<void> {
  await page.goto(address);
  await button(page, "Sign in with Acme").click();
  await logIn(page, name);
}

async function signOut(page: Page): Promise<void> {
  await account(page).click();
  await page.getByRole("menuitem", { name: "Sign out" }).click();
}

/**
 * Makes a change that causes a renewal, and loads the console again. The console is closed meanwhile: otherwise it
 * could redeem its refresh token just before the reload, which would discard the response.
 */
async function reloadAfter(page: Page, change: () => Promise<void>): Promise<void> {
  await page.goto("/healthz");
  await change();
  await page.goto(ADDRESS);
}

/** Returns a list that receives the URL of every request. */
function recordUrls(page: Page): URL[] {
  const urls: URL[] = [];
  page.on("request", (request) => urls.push(new URL(request.url())));
  return urls;
}

const queryOf = (urls: URL[], path: string): Record<string, string> =>
  Object.fromEntries(urls.find((url) => url.pathname === path)?.searchParams ?? []);

test("sign-in returns to the link, and sign-out ends the provider's session", async ({ page, addProvider }) => {
  await addProvider({ signOut: true });
  await addProvider({ name: "Partner" });
  const urls = recordUrls(page);
  await page.goto(ADDRESS);
  await expect(page.getByRole("button", { name: /^Sign in/ })).toHaveText([/Acme/, /Partner/, "Sign in"]);
  await checkScreen(page, "sign-in-providers");

  await button(page, "Sign in with Acme").click();
  await logIn(page, "ada");
  await expect(account(page)).toContainText("acme-on-call");
  await expect(page).toHaveURL(ADDRESS);
  const random = expect.stringMatching(/^[\w-]{43}$/);
  expect(queryOf(urls, "/auth")).toMatchObject({
    state: random,
    nonce: random,
    code_challenge: random,
    code_challenge_method: "S256",
    audience: "troupe",
  });
  const { entries } = await (await page.context().newCDPSession(page)).send("Page.getNavigationHistory");
  expect(entries.filter(({ url }) => url.includes("/callback"))).toEqual([]);
  const token = String(await storedToken(page));
  expect(JSON.stringify(await page.context().storageState())).not.toContain(token);

  await account(page).click();
  await expect(page.getByRole("menu")).toContainText("Subject: ada");

  // A provider may repeat its response after Back.
  await page.goto(`/console/callback?${new URLSearchParams(queryOf(urls, "/console/callback"))}`);
  await expect(account(page)).toBeVisible();
  expect(await storedToken(page)).toBe(token);

  await signOut(page);
  await button(page, "End session").click();
  await expect(button(page, "Sign in with Acme")).toBeVisible();
  await expect(page.getByRole("alert")).toHaveCount(0);
  expect(queryOf(urls, "/session/end")).toHaveProperty("id_token_hint");
  expect(await page.evaluate(() => Object.keys(sessionStorage).filter((key) => key.startsWith("troupe.")))).toEqual([]);
  expect(urls.join()).not.toContain(token);
  await button(page, "Sign in with Acme").click();
  await expect(button(page, "Allow")).toBeVisible();
});

test("an ID token is renewed, and never appears in a URL", async ({ page, addProvider }) => {
  const provider = await addProvider({ token: "id", format: "opaque", refresh: true, signOut: true });
  const urls = recordUrls(page);
  await signInAt(page, ADDRESS);
  await expect(account(page)).toContainText("acme-on-call");
  const first = await storedToken(page);

  // Forty seconds before the token expires.
  await reloadAfter(page, () => page.clock.setSystemTime(Date.now() + 560_000));
  await expect.poll(() => storedToken(page)).not.toBe(first);
  expect(provider.renewals).toBe(1);
  await page.reload();

  await signOut(page);
  await button(page, "End session").click();
  await expect(button(page, "Sign in with Acme")).toBeVisible();
  expect(urls.join()).not.toMatch(/eyJ[\w-]+\.eyJ/);
});

for (const authentication of ["client_secret_basic", "client_secret_post"] as const) {
  test(`the node adds a client secret, which the browser never sees: ${authentication}`, async ({
    page,
    addProvider,
    cluster,
  }) => {
    const provider = await addProvider({ token: "id", format: "opaque", refresh: true, authentication });
    const urls = recordUrls(page);
    const responses: string[] = [];
    await page.route("**/v1/sign-in{,/**}", async (route) => {
      const response = await route.fetch();
      responses.push(await response.text());
      await route.fulfill({ response });
    });
    cluster.writeSecret("client", "wrong");
    await signInAt(page, ADDRESS);
    await expect(alert(page, "invalid_client")).toBeVisible();

    cluster.writeSecret("client", CLIENT_SECRET);
    provider.outage = /^\/token/;
    await button(page, "Sign in with Acme").click();
    await expect(alert(page, `${provider.url}/token`)).toBeVisible();

    provider.outage = undefined;
    await button(page, "Sign in with Acme").click();
    await expect(account(page)).toContainText("acme-on-call");
    expect(queryOf(urls, "/auth")).toMatchObject({ access_type: "offline", code_challenge_method: "S256" });
    const first = await storedToken(page);
    await reloadAfter(page, () => page.clock.setSystemTime(Date.now() + 560_000));
    await expect.poll(() => storedToken(page)).not.toBe(first);
    expect(provider.renewals).toBe(1);

    expect(urls.filter(({ pathname }) => pathname === "/token")).toEqual([]);
    expect(responses.join()).toContain(first);
    const stored = await page.evaluate(() => JSON.stringify(sessionStorage));
    expect([...responses, ...urls, stored].join()).not.toContain("s3cret");

    cluster.writeSecret("client", "");
    await signOut(page);
    await page.reload();
    await expect(alert(page, "is empty or missing")).toBeVisible();
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });
}

test("a stream outlives its tokens, until the provider refuses to renew", async ({
  page,
  addProvider,
  freshNamespace,
}) => {
  const [provider, ns] = await Promise.all([addProvider({ tokenSeconds: 10, refresh: true }), freshNamespace()]);
  await ns.order("1", "shipping");
  const address = `/console/ns/${ns.namespace}/instances/Order/1?tab=output`;
  const output = page.getByRole("table", { name: "Output" });
  const streamTokens = new Set<string | undefined>();
  page.on("request", (request) => {
    const { accept, authorization } = request.headers();
    if (accept === "text/event-stream") streamTokens.add(authorization);
  });
  await signInAt(page, address);
  await expect(output).toContainText("receipt-1");

  // The node ends the stream when its token expires.
  await expect.poll(() => streamTokens.size).toBeGreaterThan(1);
  await ns.ship("1");
  await expect(output).toContainText("INV-1");
  await expect(output.getByRole("row").filter({ hasText: "receipt-1" })).toHaveCount(1);

  await provider.revokeGrants();
  await expect(alert(page, "Your session has expired")).toBeVisible();
  await expect(output).toBeHidden();
  await button(page, "Sign in with Acme").click();
  await logIn(page, "ada");
  await expect(output).toContainText("INV-1");
  await expect(page).toHaveURL(address);
});

test("a session survives an outage of the provider, and a token that the node refuses early", async ({
  page,
  addProvider,
}) => {
  const provider = await addProvider({ refresh: true });
  await signInAt(page, ADDRESS);
  await expect(account(page)).toBeVisible();

  await reloadAfter(page, () => page.evaluate((key) => sessionStorage.setItem(key, "withdrawn"), TOKEN_KEY));
  await expect(account(page)).toBeVisible();
  expect(provider.renewals).toBe(1);

  provider.outage = /^\/token/;
  const failed = page.waitForEvent("requestfailed", (request) => request.url() === `${provider.url}/token`);
  await page.clock.setSystemTime(Date.now() + 545_000);
  await failed;
  await page.getByRole("link", { name: "Dead letters" }).click();
  await expect(page.getByRole("main")).toContainText("No dead letters");
  provider.outage = undefined;
  await expect.poll(() => provider.renewals).toBe(2);
  await expect(account(page)).toBeVisible();
});

test("without a refresh token, one click restores an expired session", async ({ page, addProvider, cluster }) => {
  await addProvider({ tokenSeconds: 8 });
  await signInAt(page, ADDRESS);
  await expect(alert(page, "Your session has expired")).toBeVisible();
  await button(page, "Sign in with Acme").click();
  await expect(account(page)).toBeVisible();
  await expect(page).toHaveURL(ADDRESS);

  await expect(alert(page, "Your session has expired")).toBeVisible();
  await page.getByRole("textbox", { name: "Token" }).fill(cluster.token("admin"));
  await page.keyboard.press("Enter");
  await expect(account(page)).toContainText("admin");
  expect(await page.evaluate(() => JSON.stringify(sessionStorage))).not.toContain(CLIENT_ID);
});

test("a denied consent, a wrong state or nonce, and a lost provider are explained", async ({ page, addProvider }) => {
  const provider = await addProvider();
  const urls = recordUrls(page);
  const start = async (): Promise<void> => {
    await button(page, "Sign in with Acme").click();
    await expect(button(page, "Allow")).toBeVisible();
  };
  const expectFailure = async (text: string): Promise<void> => {
    await expect(alert(page, text)).toBeVisible();
    await expect(page).toHaveURL(ADDRESS);
    expect(await storedToken(page)).toBeNull();
  };
  await page.goto(ADDRESS);
  await start();
  await button(page, "Deny").click();
  await expectFailure("Sign-in was cancelled or denied");
  await expect(page.getByRole("alert")).toContainText("the user declined");

  await start();
  await page.goto("/console/callback?code=1&state=other");
  await expectFailure("Sign-in could not be verified");
  expect(urls.filter(({ pathname }) => pathname === "/token")).toEqual([]);

  await start();
  const changed = new URL(String(urls.findLast(({ pathname }) => pathname === "/auth")));
  changed.searchParams.set("nonce", "other");
  await page.goto(changed.href);
  await logIn(page, "ada");
  await expectFailure('"nonce" claim');

  provider.outage = /^\/token/;
  await button(page, "Sign in with Acme").click();
  await expectFailure("Cannot reach Acme");
  provider.outage = undefined;
  await button(page, "Sign in with Acme").click();
  await expect(account(page)).toBeVisible();

  await signOut(page);
  await expect(button(page, "Sign in with Acme")).toBeVisible();
  await expect(page).toHaveURL(ADDRESS);
});

test("an account that no rule admits sees its claims, and can be changed", async ({ page, addProvider }) => {
  await addProvider();
  await signInAt(page, ADDRESS, "guest");
  await expect(alert(page, "This account has no access")).toBeVisible();
  await page.getByText("Claims of the refused token").click();
  await expect(page.getByText('"sub": "guest"')).toBeVisible();
  await checkScreen(page, "sign-in-refused");

  await button(page, "Use another account").click();
  await logIn(page, "ada");
  await expect(account(page)).toBeVisible();
  await expect(page).toHaveURL(ADDRESS);
});

for (const [options, text] of [
  [{ format: "opaque" }, "an access token that is not a JWT"],
  [{ claims: { aud: "other" } }, "a token without the audience troupe"],
  [{ claims: { iss: "urn:other" } }, "issuer is urn:other"],
] as const) {
  test(`a refusal is explained: ${text}`, async ({ page, addProvider }) => {
    await addProvider(options);
    await signInAt(page, ADDRESS);
    await expect(alert(page, text)).toBeVisible();
  });
}

test("a provider is disabled until the node reaches it, and over plain HTTP", async ({
  page,
  addProvider,
  cluster,
}) => {
  const provider = await addProvider({ outage: /./ });
  await page.goto(ADDRESS);
  await expect(alert(page, "The node cannot reach Acme")).toBeVisible();
  await expect(button(page, "Sign in with Acme")).toBeDisabled();
  await checkScreen(page, "sign-in-unreachable");
  provider.outage = undefined;
  await expect(button(page, "Sign in with Acme")).toBeEnabled({ timeout: 90_000 });

  await page.goto(cluster.url.replace("127.0.0.1", INSECURE_HOST) + ADDRESS);
  await expect(alert(page, "Single sign-on requires HTTPS")).toBeVisible();
  await expect(button(page, "Sign in with Acme")).toBeDisabled();
  await page.getByRole("textbox", { name: "Token" }).fill(cluster.token("admin"));
  await page.keyboard.press("Enter");
  await expect(account(page)).toContainText("admin");
});
