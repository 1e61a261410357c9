// Compares a text with a secret, whose value only the node has, and keeps a caller's text from standing for one.

import { FinalError, misuse } from "./errors.ts";

const MARKER = "troupe_secret_";
const PLACEHOLDER = /troupe_secret_(\d+)_(\d+)_([\w-]+)$/;

const namedSecrets = (runtime.namedSecrets = new Set<string>());

function digestOf(text: string): string {
  return runtime.encodeBase64(runtime.digest("SHA-256", runtime.encodeUtf8(text)));
}

function variables(): unknown[] {
  return Object.values((runtime.process as { env?: object } | undefined)?.env ?? {});
}

function isVariable(text: unknown): text is string {
  return typeof text === "string" && variables().includes(text);
}

/**
 * Throws if a header has a placeholder that is not the program's own. The node accepts guessable ones, which earlier
 * programs have, so a worker that forwards a tenant's key could otherwise be made to send the operator's.
 */
export function checkPlaceholders(headers: unknown): void {
  for (const value of Object.values(headers ?? {})) {
    if (typeof value !== "string") continue;
    const basic = value.slice(0, 6).toLowerCase() === "basic " && runtime.decodeBase64(value.slice(6));
    let text = basic ? runtime.decodeUtf8(basic).text : value;
    if (!text.includes(MARKER)) continue;
    for (const own of [...variables(), ...namedSecrets]) {
      if (typeof own === "string" && own.includes(MARKER)) text = text.replaceAll(own, " ");
    }
    if (text.includes(MARKER)) throw new FinalError("a header has the placeholder of a secret that does not come from `process.env`");
  }
}

export async function matchesSecret(secret: unknown, candidate: unknown): Promise<boolean> {
  // A caller's text in this place could name any secret.
  if (!isVariable(secret) || secret === "") {
    misuse("E0206", "`matchesSecret` expects a variable of `process.env` that is not empty, and then the text to compare with it");
  }
  if (typeof candidate !== "string") return false;
  const name = PLACEHOLDER.exec(secret)?.[3];
  // Digests keep the time of a comparison from revealing the value.
  if (name === undefined) return digestOf(secret) === digestOf(candidate);
  // The node rejects the placeholder itself, whereas a test accepts nothing else.
  const url = `secret:${name}/EQUALS/${candidate === secret ? "" : digestOf(candidate)}`;
  const { body } = (await runtime.api.call(runtime.api.worker("Http"), { url, method: "GET", ok: true })) as { body: unknown };
  return body === "true";
}
