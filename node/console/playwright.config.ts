// Configures the browser tests, which drive the installed Chromium against a real cluster.

import { defineConfig } from "@playwright/test";
import { launchOptions } from "./tests/support/browser.ts";

// How long an action or an assertion may wait. The default allows for a debug build on a slow machine.
const timeout = Number(process.env.CONSOLE_TEST_TIMEOUT ?? 30) * 1000;

export default defineConfig({
  testDir: "tests",
  // All tests share one cluster, and some of them stop its nodes.
  workers: 1,
  retries: 0,
  forbidOnly: true,
  timeout: 8 * timeout,
  expect: { timeout },
  reporter: "list",
  use: {
    launchOptions: launchOptions(),
    actionTimeout: timeout,
    navigationTimeout: 2 * timeout,
    viewport: { width: 1440, height: 900 },
    locale: "en-US",
    timezoneId: "UTC",
    colorScheme: "light",
    contextOptions: { reducedMotion: "reduce" },
    permissions: ["clipboard-read", "clipboard-write"],
    screenshot: "only-on-failure",
  },
});
