// Defines the fixtures of all browser tests. Specs import `test` and `expect` from here.

import { test as base, expect } from "@playwright/test";
import { Api } from "./api.ts";
import { collectErrors, presetToken, serveBuild, TOKEN_KEY } from "./browser.ts";
import { type Client, Cluster } from "./cluster.ts";
import { Shop } from "./shop.ts";

export { expect };
export { Api, instancePath, type Schemas } from "./api.ts";
export { BINARY, type Client, PERMISSIONS, TRACE_URL } from "./cluster.ts";
export { CARDS } from "./payments.ts";
export { checkScreen, expectAccessible } from "./screen.ts";
export { editOrderSource, fixedOrderSource, placeMessage, Shop, shopSource } from "./shop.ts";

type WorkerFixtures = {
  cluster: Cluster;
  /** The seeded namespace `shop`. All tests share it, so none may change it. */
  shop: Shop;
};

type TestFixtures = {
  /** The client that `page` is signed in as, or `null` for none. Set it with `test.use`. */
  client: Client | null;
  /** An administrator's client for the namespace `default` and for cluster-wide paths. */
  api: Api;
  /** Creates a namespace with the shop deployed and stocked, or an empty one. */
  freshNamespace: (options?: { empty?: boolean }) => Promise<Shop>;
  /** Replaces the token of `page`. It takes effect at the next `page.goto`. */
  signIn: (token: string) => Promise<void>;
};

const SETUP = { scope: "worker", timeout: 240_000 } as const;

let namespaces = 0;

export const test = base.extend<TestFixtures, WorkerFixtures>({
  cluster: [
    // oxlint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern.
    async ({}, provide) => {
      const cluster = new Cluster();
      try {
        await cluster.start(3);
        await provide(cluster);
      } finally {
        await cluster.stop();
      }
    },
    SETUP,
  ],
  shop: [
    async ({ cluster }, provide) => {
      const shop = new Shop(cluster.url, cluster.token("admin"), "shop");
      await shop.seed(40, 150);
      await provide(shop);
    },
    SETUP,
  ],
  client: ["admin", { option: true }],
  baseURL: ({ cluster }, provide) => provide(cluster.url),
  api: ({ cluster }, provide) => provide(new Api(cluster.url, cluster.token("admin"), "default")),
  freshNamespace: ({ cluster }, provide) =>
    provide(async (options) => {
      const shop = new Shop(cluster.url, cluster.token("admin"), `test-${++namespaces}`);
      if (!options?.empty) await shop.open();
      return shop;
    }),
  page: async ({ context, cluster, client }, provide) => {
    if (client) await presetToken(context, cluster.token(client));
    const errors = await collectErrors(context);
    const page = await context.newPage();
    if (process.env.CONSOLE_DIST) await serveBuild(page, process.env.CONSOLE_DIST);
    await provide(page);
    await Promise.all(cluster.nodes.map((node) => cluster.startNode(node.name)));
    expect(errors, "uncaught errors and CSP violations").toEqual([]);
  },
  signIn: ({ page }, provide) =>
    provide(async (token) => {
      await page.goto("/healthz");
      await page.evaluate((entry) => sessionStorage.setItem(entry.key, entry.token), { key: TOKEN_KEY, token });
    }),
});
