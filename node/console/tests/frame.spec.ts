// Tests what surrounds every screen: the first load, navigation, search, display settings and sign-in.

import { gzipSync } from "node:zlib";
import type { Page, Response } from "@playwright/test";
import { checkScreen, expect, expectAccessible, test } from "./support/index.ts";

const FIRST_LOAD_BYTES = 300_000;

const heading = (page: Page) => page.getByRole("heading", { level: 1 });

/** Opens the search box, types at once without waiting for it, and returns the results. */
async function search(page: Page, text: string) {
  await page.keyboard.press("Control+k");
  await page.keyboard.insertText(text);
  return page.getByRole("listbox", { name: "Results" }).getByRole("option");
}

for (const [screen, path] of Object.entries({ overview: "", "instance list": "/instances" })) {
  test(`the ${screen} loads at most 300 KB, all from the node`, async ({ page, shop, cluster }) => {
    const responses: Response[] = [];
    page.on("response", (response) => responses.push(response));
    const document = await page.goto(`/console/ns/${shop.namespace}${path}`);
    expect(document?.headers()["content-security-policy"]).toMatch(
      /^default-src 'none'; script-src 'self'; style-src 'self' 'nonce-\w+';.* frame-ancestors 'none'$/,
    );
    await expect(
      page
        .getByRole("main")
        .getByRole("link", { name: /^(Account|Invoice|Order|Stock)/ })
        .first(),
    ).toBeVisible();
    await page.evaluate(() => globalThis.document.fonts.ready.then(() => {}));

    expect(responses.map((response) => response.url()).filter((url) => !url.startsWith(cluster.url))).toEqual([]);
    // The chart library loads after the screen is usable.
    const files = responses.filter((response) => /\/console\/(?!assets\/EChart-)/.test(response.url()));
    const sizes = await Promise.all(files.map(async (file) => gzipSync(await file.body(), { level: 9 }).length));
    expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(FIRST_LOAD_BYTES);
  });
}

test("the sidebar, the display settings and the phone menu work by keyboard and mouse", async ({ page, shop }) => {
  await page.goto("/console/");
  await expect(page).toHaveURL(/\/console\/ns\/[^/]+\/?$/);
  await page.getByRole("button", { name: /^Namespace/ }).click();
  await Promise.all([page.waitForEvent("load"), page.getByRole("menuitem", { name: shop.namespace }).click()]);
  await expect(page).toHaveTitle("Overview · shop · Troupe");

  await page.keyboard.press("Tab");
  await expect(page.getByRole("link", { name: "Skip to content" })).toBeFocused();
  const schedules = page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name: "Schedules" });
  await schedules.press("Enter");
  await expect(heading(page)).toHaveText("Schedules");
  await expect(schedules).toHaveAttribute("aria-current", "page");
  await expect(page.getByRole("main")).toBeFocused();

  await page.getByRole("button", { name: "Theme" }).click();
  await page.getByRole("menuitem", { name: "Dark" }).click();
  await page.getByRole("button", { name: "Time zone: Local" }).click();
  await page.reload();
  await expect(page.locator("html")).toHaveCSS("color-scheme", "dark");
  await expect(page.locator("time").first()).toHaveAttribute("title", / UTC$/);

  await page.goto("/console/ns/shop/no-such-screen");
  await expect(heading(page)).toHaveText("Page not found");
  await page.setViewportSize({ width: 360, height: 780 });
  await page.getByRole("button", { name: "Menu" }).click();
  await expectAccessible(page);
  await page.getByRole("dialog").getByRole("link", { name: "Services" }).click();
  await expect(heading(page)).toHaveText("Services");
  await expect(page.getByRole("dialog")).toBeHidden();

  const licences = await page.evaluate(async () => (await fetch("/console/licenses.txt")).text());
  expect(licences).toContain("## react-dom");
  expect(licences).toContain("SIL Open Font License");
});

test("search finds addresses, keys, labels, messages and screens", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  const message = await shop.order("007", "shipping");
  const awkward = ["<b>a/b %2F ü?#</b>", "100%"];
  for (const key of awkward) await shop.send(`Stock/${key}`, { type: "restock", args: [1] });
  await page.goto(`/console/ns/${shop.namespace}/schedules`);
  await expect(heading(page)).toHaveText("Schedules");

  await expect((await search(page, "00")).first()).toHaveText(/^Order\/007\s*waiting$/);
  await expectAccessible(page);
  await page.getByRole("option", { name: "All keys that start with 00" }).click();
  await expect(page).toHaveURL(/\/instances\?key_prefix=00$/);

  for (const key of awkward) {
    await expect((await search(page, `Stock/${key}`)).first()).toHaveText(`Stock/${key}waiting`);
    await page.keyboard.press("Enter");
    await expect(heading(page)).toHaveText(`Stock/${key}`);
    await page.reload();
    await expect(heading(page)).toHaveText(`Stock/${key}`);
  }

  // The browser would resolve the key, and send the request to another resource.
  await search(page, "Stock/..");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert").first()).toContainText("Browsers cannot send .. as part of a URL");

  const [[label, value] = []] = Object.entries((await shop.instance("Order/007")).labels ?? {});
  await expect((await search(page, `${label}=${value}`)).nth(1)).toContainText("Order/007");
  await page.keyboard.press("Enter");
  await expect(page).toHaveURL((url) => url.searchParams.get("where") === `${label}=${value}`);

  await search(page, message);
  await page.keyboard.press("Enter");
  await expect(page).toHaveURL(new RegExp(`/stories/${message}`));

  await search(page, "dead");
  await page.keyboard.press("Enter");
  await expect(heading(page)).toHaveText("Dead letters");
});

test.describe("without a token", () => {
  test.use({ client: null });

  test("sign-in keeps the address, and sign-out forgets the token", async ({ page, shop, cluster }) => {
    const address = `/console/ns/${shop.namespace}/instances?worker=Order&key_prefix=1`;
    const token = cluster.token("reader");
    await page.goto(address);
    await page.getByLabel("Token").fill("not-a-token");
    await page.keyboard.press("Enter");
    await expect(page.getByText("The cluster does not accept this token")).toBeVisible();
    await checkScreen(page, "sign-in");

    await page.getByLabel("Token").fill(` ${token} `);
    await page.keyboard.press("Enter");
    await expect(page.getByRole("link", { name: "Order/17" })).toBeVisible();
    await expect(page).toHaveURL(address);
    expect(JSON.stringify(await page.context().storageState())).not.toContain(token);

    await page.getByRole("button", { name: "Account: reader" }).click();
    await expect(page.getByRole("menu")).toContainText("read shop");
    await page.getByRole("menuitem", { name: "Sign out" }).click();
    await expect(heading(page)).toHaveText("Sign in to Troupe");
    await expect(page).toHaveURL(address);
    expect(await page.evaluate(() => JSON.stringify(sessionStorage))).not.toContain(token);
  });
});
