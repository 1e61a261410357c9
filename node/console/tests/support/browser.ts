// Launches Chromium, signs a tab in, collects its errors, and serves a development build of the console.

import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import type { BrowserContext, LaunchOptions } from "@playwright/test";
import { findProgram } from "./processes.ts";

/** The key under which the console keeps the token in `sessionStorage`. */
export const TOKEN_KEY = "troupe.token";

export function launchOptions(): LaunchOptions {
  return {
    executablePath: findProgram("CHROMIUM", "chromium"),
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
    ],
  };
}

/** Gives each new tab a token, but only once, so that signing out lasts beyond a reload. */
export async function presetToken(context: BrowserContext, token: string): Promise<void> {
  await context.addInitScript(
    (preset) => {
      if (location.protocol !== "http:" || sessionStorage.getItem("test.preset")) return;
      sessionStorage.setItem("test.preset", "true");
      sessionStorage.setItem(preset.key, preset.token);
    },
    { key: TOKEN_KEY, token },
  );
}

/** Returns a list that receives every uncaught error and every violation of the content security policy. */
export async function collectErrors(context: BrowserContext): Promise<string[]> {
  const errors: string[] = [];
  context.on("weberror", (event) => errors.push(event.error().stack ?? event.error().message));
  await context.addInitScript(() => {
    document.addEventListener("securitypolicyviolation", (event) => {
      throw new Error(`CSP violation: ${event.violatedDirective} blocked ${event.blockedURI} in ${event.sourceFile}`);
    });
  });
  return errors;
}

function policy(nonce: string): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self' data:",
    "font-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
}

/** Serves the Vite build in `dist` instead of the console that the node embeds. API requests still reach the node. */
export async function serveBuild(context: BrowserContext, dist: string): Promise<void> {
  await context.route(/^http:\/\/[^/]+\/console([/?]|$)/, (route) => {
    const file = path.join(dist, new URL(route.request().url()).pathname.slice("/console".length));
    if (existsSync(file) && statSync(file).isFile()) return route.fulfill({ path: file });
    const nonce = randomUUID().replaceAll("-", "");
    return route.fulfill({
      contentType: "text/html; charset=utf-8",
      headers: { "Content-Security-Policy": policy(nonce) },
      body: readFileSync(path.join(dist, "index.html"), "utf8").replaceAll("__CSP_NONCE__", nonce),
    });
  });
}
