// Tests that each search box puts an exact match first.

import { test } from "./support/dev.ts";
import { checkScreen, expect } from "./support/index.ts";

// A filter becomes searchable with more than 12 choices.
const WORKERS = ["Cart", "User", ...[..."ABCDEFGHIJKL"].map((letter) => `${letter}Cart`)];

test.use({
  script: `import { actor } from "troupe";
${WORKERS.map((name) => `export const ${name} = actor(class { count = 0; add() { this.count++; } });`).join("\n")}`,
});

test("an exact key comes first among thousands of similar keys", async ({ page, dev }) => {
  const create = (address: string) => dev.send(address, { type: "add", args: [] });
  // These keys also look like a screen or worker, a label and an address.
  await Promise.all(["Cart/ser", "User/ser", "User/a=b", "User/Cart/ser1"].map(create));
  await dev.post("/workers/User/instances/ser/pause");
  await dev.post("/v1/dev/clock", { advance: "2h" });
  for (let first = 0; first < 1000; first += 20) {
    const numbers = Array.from({ length: 20 }, (_, index) => first + index);
    await Promise.all(numbers.flatMap((n) => [`Cart/ser${n}`, `User/ser-${n}`, `ACart/user${n}`]).map(create));
  }
  await page.goto("instances");

  await test.step("the list of instances", async () => {
    const links = page.getByRole("table", { name: "Instances" }).getByRole("link", { name: /^\w+\// });
    await page.getByLabel("Key prefix").fill("ser");
    await expect(links.nth(0)).toHaveText("Cart/ser");
    await expect(links.nth(1)).toHaveText("User/ser");
    // All other runs started at the clock's present time.
    await expect(links.nth(2)).toHaveText(/ser-?\d/);
    await checkScreen(page, "exact-key");
    await page.goto("instances?key_prefix=ser&status=waiting");
    await expect(links.nth(0)).toHaveText("Cart/ser");
    await expect(links.nth(1)).toHaveText(/ser-?\d/);
    await page.goto("instances?key_prefix=ser&last=1h");
    await expect(links.nth(0)).toHaveText(/ser-?\d/);
  });

  await test.step("the search dialog", async () => {
    await page.keyboard.press("Control+k");
    const options = page.getByRole("listbox", { name: "Results" }).getByRole("option");
    for (const [text, expected] of Object.entries({
      ser: ["Cart/serwaiting", "User/serpaused", "ServicesScreen"],
      "user/ser": ["User/serpaused"],
      "a=b": ["User/a=bwaiting"],
      "Cart/ser1": ["Cart/ser1waiting", "User/Cart/ser1waiting"],
      cart: ["CartWorker"],
    })) {
      await page.getByRole("dialog").getByLabel("Search").fill(text);
      for (const [index, label] of expected.entries()) await expect(options.nth(index)).toHaveText(label);
    }
  });

  await test.step("the worker filter and the state query", async () => {
    await page.goto("instances?view=query&key_prefix=ser1&code=E0330&status=idle");
    await expect(page.getByText("A query cannot filter by error code or the status idle.")).toBeVisible();
    await page.getByRole("button", { name: "Remove them" }).click();
    await page.getByPlaceholder("Choose a worker").click();
    await page.getByPlaceholder("Choose a worker").fill("cart");
    const option = page.getByRole("listbox").getByRole("option").first();
    await expect(option).toHaveText("Cart");
    await option.click();
    await page.getByRole("button", { name: /^Run/ }).click();
    await expect(page.getByRole("table", { name: "Query results" }).getByRole("link").first()).toHaveText("Cart/ser1");
  });
});
