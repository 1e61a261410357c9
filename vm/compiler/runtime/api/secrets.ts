// Compares a text with a secret, whose value only the node has.

import { misuse } from "./errors.ts";

const PLACEHOLDER = /troupe_secret_(\d+)_(\d+)_([\w-]+)$/;

function digestOf(text: string): string {
  return runtime.encodeBase64(runtime.digest("SHA-256", runtime.encodeUtf8(text)));
}

function isVariable(text: unknown): text is string {
  return typeof text === "string" && Object.values((runtime.process as { env?: object } | undefined)?.env ?? {}).includes(text);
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
