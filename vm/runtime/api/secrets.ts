// Compares a text with a secret, whose value only the node has, and keeps a caller's text from standing for one.

import { textOf } from "./contents.ts";
import { FinalError, misuse } from "./errors.ts";
import type { Message } from "./records.ts";

const MARKER = "troupe_secret_";
const PLACEHOLDER = /troupe_secret_(\d+)_(\d+)_([\w-]+)$/;
/** The marker in Base64, at each of the three alignments. */
const ENCODED_MARKERS = ["dHJvdXBlX3NlY3Jl", "cm91cGVfc2VjcmV0", "b3VwZV9zZWNyZXRf"];

const isMarkedSecret = native("isMarkedSecret");
/** The placeholders of the secrets that the script has named in a header, and then read from it. */
const namedSecrets = new Map<string, string>();

runtime.placeholderOf = function placeholderOf(name: string): string {
  if (!namedSecrets.has(name)) {
    // A caller cannot guess this tag. It is drawn outside steps, whose tries must each draw the same values.
    const tag = `${runtime.runIn(undefined as never, () => runtime.randomUuid()).replaceAll("-", "")}_`;
    namedSecrets.set(name, `${tag}${MARKER}${tag.length}_${name.length}_${name}`);
  }
  return namedSecrets.get(name)!;
};

function digestOf(text: string): string {
  return runtime.encodeBase64(runtime.digest("SHA-256", runtime.encodeUtf8(text)));
}

function variables(): unknown[] {
  return Object.values((runtime.process as { env?: object } | undefined)?.env ?? {});
}

function isVariable(text: unknown): text is string {
  return typeof text === "string" && variables().includes(text);
}

function ownPlaceholders(): string[] {
  return variables().filter((it): it is string => typeof it === "string" && it.includes(MARKER));
}

/** Returns whether a text has a placeholder besides the given ones. */
function hasOther(text: string, own: () => string[]): boolean {
  return text.includes(MARKER) && own().reduce((rest, it) => rest.replaceAll(it, " "), text).includes(MARKER);
}

function checkHeaders(headers: unknown): void {
  for (const value of Object.values(headers ?? {})) {
    if (Object(value).secret !== undefined && !isMarkedSecret(value)) {
      throw new FinalError("a header can select a secret only with an unchanged literal `{ secret: NAME }` of the script, not with a message or a copy");
    }
    if (typeof value !== "string") continue;
    const basic = value.slice(0, 6).toLowerCase() === "basic " && runtime.decodeBase64(value.slice(6));
    if (hasOther(basic ? runtime.decodeUtf8(basic).text : value, () => [...ownPlaceholders(), ...namedSecrets.values()])) {
      throw new FinalError("a header has the placeholder of a secret that does not come from `process.env`");
    }
  }
}

function mayHaveOther({ url, body, base64, standard }: Message): boolean {
  // The node removes these characters from a URL, as `fetch` has already done.
  if (hasOther(standard ? String(url) : String(url).replace(/[\t\n\r]/g, ""), ownPlaceholders)) return true;
  if (typeof base64 === "string") return ENCODED_MARKERS.some(marker => base64.includes(marker));
  return body !== undefined && hasOther(typeof body === "string" ? body : textOf(body), ownPlaceholders);
}

/**
 * Returns a request in which only the program's own placeholders stand for secrets. The node also accepts guessable ones,
 * which stored programs have, so a worker that forwards a tenant's key could otherwise be made to send the operator's.
 */
export function withOwnSecrets(message: Message): Message {
  const isFromRuntime = message === runtime.secretRequest;
  // An assignment would copy `runtime` into the state of every instance that sends a request.
  if (isFromRuntime) runtime.secretRequest = undefined;
  checkHeaders(message?.headers);
  if (isFromRuntime || typeof message !== "object" || message === null) return message;
  if (String(message.url).startsWith("secret:")) throw new FinalError("a URL must begin with `http:` or `https:`");
  // Such text may come from a customer or a model, so it is sent as it is instead of failing the request.
  return mayHaveOther(message) ? { ...message, placeholders: ownPlaceholders() } : message;
}

runtime.isOwnPlaceholder = isVariable;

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
  const request = (runtime.secretRequest = { url, method: "GET", ok: true });
  const { body } = (await runtime.api.call(runtime.api.worker("Http"), request)) as { body: unknown };
  return body === "true";
}
