// Launches Chromium, signs a tab in, collects its errors, and serves a development build of the console.

import { existsSync, readFileSync, statSync } from "node:fs";
import path from "node:path";
import type { BrowserContext, LaunchOptions, Page } from "@playwright/test";
import { findProgram } from "./processes.ts";

/** The key under which the console keeps the token in `sessionStorage`. */
export const TOKEN_KEY = "troupe.token";
/** A name for the loopback address at which the browser does not consider a page secure. */
export const INSECURE_HOST = "troupe.internal";

export function launchOptions(): LaunchOptions {
  return {
    executablePath: findProgram("CHROMIUM", "chromium"),
    args: [
      "--disable-gpu",
      "--disable-quic",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      `--host-resolver-rules=MAP ${INSECURE_HOST} 127.0.0.1`,
      // A page from `serveBuild` has no IP address, so it counts as public and may not call private addresses.
      ...(process.env.CONSOLE_DIST ? ["--ip-address-space-overrides=127.0.0.0/8=public"] : []),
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

const CONTENT_TYPES: Record<string, string> = { ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml" };

/**
 * Serves the Vite build in `dist` instead of the console that the node embeds, under the node's content security
 * policy. Playwright's own routes would miss a page that is reached by a redirect, such as from an identity provider.
 */
export async function serveBuild(page: Page, dist: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  session.on("Fetch.requestPaused", ({ requestId, request, responseHeaders = [] }) => {
    const file = path.join(dist, new URL(request.url).pathname.slice("/console".length));
    const fulfill = (headers: typeof responseHeaders, content: Buffer | string): Promise<unknown> => {
      const body = Buffer.from(content).toString("base64");
      return session.send("Fetch.fulfillRequest", { requestId, responseCode: 200, responseHeaders: headers, body });
    };
    const policy = responseHeaders.find(({ name }) => name.toLowerCase() === "content-security-policy");
    const nonce = /'nonce-(\w+)'/.exec(policy?.value ?? "")?.[1];
    let reply: Promise<unknown>;
    if (responseHeaders.length > 0 && existsSync(file) && statSync(file).isFile()) {
      const value = CONTENT_TYPES[path.extname(file)] ?? "text/plain";
      reply = fulfill([{ name: "Content-Type", value }], readFileSync(file));
    } else if (nonce) {
      const headers = responseHeaders.filter(({ name }) => name.toLowerCase() !== "content-length");
      reply = fulfill(headers, readFileSync(path.join(dist, "index.html"), "utf8").replaceAll("__CSP_NONCE__", nonce));
    } else {
      reply = session.send("Fetch.continueRequest", { requestId });
    }
    // The page may have abandoned the request.
    reply.catch(() => {});
  });
  await session.send("Fetch.enable", { patterns: [{ urlPattern: "http://*/console/*", requestStage: "Response" }] });
}
