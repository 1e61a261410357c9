// Recognises the redirect with which an unsecured node lets a client show that it runs on the node's machine.

import type { IncomingMessage } from "node:http";
import { isLoopback } from "./proxy.js";

/** Returns the node's direct address. Any other redirect is an error, because it could take credentials elsewhere. */
export function directAddress(url: URL, { statusCode, headers: { location = "" } }: IncomingMessage): URL | undefined {
  if (statusCode !== 307 || !URL.canParse(location)) return undefined;
  const target = new URL(`http://${new URL(location).host}`);
  return isLoopback(url) && isLoopback(target) && target.host !== url.host ? target : undefined;
}
