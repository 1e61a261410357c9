// Checks a screen's accessibility in both themes, and its layout on a phone.

import path from "node:path";
import { AxeBuilder } from "@axe-core/playwright";
import { expect, type Page } from "@playwright/test";

const WCAG_22_AA = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];
/** The only rules whose result depends on the theme. */
export const COLOR_RULES = ["color-contrast", "link-in-text-block"];
export const PHONE = { width: 360, height: 780 };

/** Waits for rendering and transitions, during which colors and sizes have intermediate values. */
export async function settle(page: Page): Promise<void> {
  await page.evaluate(async () => {
    for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
    const finite = document
      .getAnimations()
      .filter((animation) => animation.effect?.getComputedTiming().endTime !== Infinity);
    await Promise.allSettled(finite.map((animation) => animation.finished));
  });
}

/** Returns a line for each element that violates WCAG 2.2 AA, or one of the given rules of axe. */
export async function findViolations(page: Page, rules?: string[]): Promise<string[]> {
  await settle(page);
  // The console has no frames, so axe does not need the extra tab of its default mode.
  const axe = new AxeBuilder({ page }).setLegacyMode().options({ resultTypes: ["violations"] });
  const { violations } = await (rules ? axe.withRules(rules) : axe.withTags(WCAG_22_AA)).analyze();
  return violations.flatMap(({ id, nodes }) =>
    nodes.map((node) => `${id}: ${node.html.slice(0, 200)}\n${node.failureSummary}`),
  );
}

/** Returns the number of pixels by which the page is wider than the window. */
export function horizontalOverflow(page: Page): Promise<number> {
  return page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
}

export async function expectAccessible(page: Page): Promise<void> {
  expect(await findViolations(page), "accessibility violations").toEqual([]);
}

async function capture(page: Page, name: string): Promise<void> {
  const directory = process.env.CONSOLE_SCREENSHOTS;
  if (directory) await page.screenshot({ path: path.join(directory, `${name}.png`), caret: "initial" });
}

/** Runs axe in both themes and checks that the page fits a phone. Saves screenshots if `CONSOLE_SCREENSHOTS` is set. */
export async function checkScreen(page: Page, name: string): Promise<void> {
  await page.emulateMedia({ colorScheme: "dark" });
  expect(await findViolations(page, COLOR_RULES), `accessibility violations of ${name} (dark)`).toEqual([]);
  await capture(page, `${name}-dark`);
  await page.emulateMedia({ colorScheme: "light" });
  expect(await findViolations(page), `accessibility violations of ${name} (light)`).toEqual([]);
  await capture(page, `${name}-light`);

  const desktop = page.viewportSize();
  await page.setViewportSize(PHONE);
  await settle(page);
  await expect.poll(() => horizontalOverflow(page), `horizontal overflow of ${name} on a phone`).toBe(0);
  await capture(page, `${name}-phone`);
  if (desktop) await page.setViewportSize(desktop);
  await settle(page);
}
