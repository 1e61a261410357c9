// Describes the contents of a request.

import { coded, mark, suspendTurn } from "./errors.ts";
import type { CallOptions, Message, Outgoing } from "./records.ts";
import { scheduler } from "./tasks.ts";

/** Only the two ends of a longer text are kept, so that a long conversation with a model is not stored once per request. */
const TEXT_END = 8192;
export const QUOTE_MAX = 200;

const RANDOM_KEY =
  "is random, so a run that is restored from a backup would send another; remove it, because Troupe adds a stable key, or derive it from an id of your own";
const READS = ["GET", "HEAD", "OPTIONS"];
/** The headers that date or sign an attempt, and so can expire. */
const EXPIRING_HEADER = /(^|-)(timestamp|nonce|signature(-\w+)?)$|^((x|x-amz|x-ms|x-goog)-)?date$|^dpop$/i;
/** The headers that count or trace attempts. */
const ATTEMPT_HEADER = /retry|attempt|^amz-sdk-|(^|-)trace(-?id|-context)?$|^baggage$|telemetry$|(request|correlation)-id$/i;
const CREDENTIAL_HEADER = /authorization$|(^|-)(token|api-?key)$|^cookie$/i;
/** The grants of OAuth 2.0 that a client can repeat (RFC 6749 and RFC 7523). */
const TOKEN_GRANT = /([\n?&]grant_type=|\n\{[^{]*"grant_type":")(client_credentials|refresh_token|urn[\w%:-]*jwt-bearer)/;
/** The standard asks for a form. JSON with a grant type may also describe a client that the request creates, so its URL must fit too. */
const TOKEN_URL = /^[^?]*(token[^/?]*|auth|access|login)\/?(\?|$)/i;

export function digestOf(text: string): string {
  return runtime.encodeBase64(runtime.digest("SHA-256", runtime.encodeUtf8(text))).slice(0, 16);
}

function shorten(text: string): string {
  return text.length > 2 * TEXT_END ? text.slice(0, TEXT_END) + text.slice(-TEXT_END) : text;
}

function plain(_: string, value: unknown): unknown {
  if (value instanceof Map || value instanceof Set) return [...value];
  return typeof value === "bigint" ? String(value) : value;
}

export function textOf(message: unknown): string {
  try {
    return JSON.stringify(message, plain) ?? "";
  } catch {
    // Sending such a message throws a better error.
    return "";
  }
}

/** Describes a call of a worker or service. */
export function describeCall(type: "service" | "worker", kind: string, message: unknown, options: CallOptions, send: Outgoing["send"]): Outgoing {
  return { type, kind, text: "", isRead: false, message, options, send };
}

function bodyOf({ base64, body }: Message): string {
  const content = base64 ?? body ?? "";
  return typeof content === "string" ? content : textOf(content);
}

function httpText({ message, keyHeader, libraryKey }: Outgoing): string {
  const { url, headers } = message as Message;
  const key = keyHeader === undefined || libraryKey !== undefined ? "" : String((headers as Message)[keyHeader]);
  return `${String(url)} ${key}\n${bodyOf(message as Message)}`;
}

/** Gives a request its text, which most requests that succeed never need. */
export function withText(outgoing: Outgoing): Outgoing {
  outgoing.text ||= shorten(outgoing.type === "http" ? httpText(outgoing) : `\n${textOf(outgoing.message)}`);
  return outgoing;
}

/** Returns the URL and the body of a request, or the message of a call, in full. */
export function fullText({ type, message }: Outgoing): string {
  if (type !== "http") return textOf(message);
  const { url, base64, body = "" } = message as Message;
  return `${url}\n${base64 ?? (typeof body === "string" ? body : textOf(body))}`;
}

export function isForToken(outgoing: Outgoing): boolean {
  if (outgoing.type !== "http") return false;
  const message = outgoing.message as Message;
  const isMentioned = (outgoing.text || bodyOf(message)).includes("grant_type") || String(message.url).includes("grant_type");
  const grant = isMentioned && TOKEN_GRANT.exec(withText(outgoing).text);
  return grant ? !grant[1].includes("{") || TOKEN_URL.test(String(message.url)) : false;
}

export function isShortened({ text }: Outgoing): boolean {
  return text.length >= 2 * TEXT_END;
}

export function headersOf({ type, message }: Outgoing): Message | undefined {
  return type === "http" ? ((message as Message).headers as Message | undefined) : undefined;
}

export function hasExpiringHeader(headers: Message = {}): boolean {
  return Object.keys(headers).some(name => EXPIRING_HEADER.test(name));
}

/** Returns the texts of the headers that give a request its meaning. The idempotency key is not among them. */
export function lastingHeaders(headers: Message = {}): { credentials: string; others: string } {
  const texts = { credentials: "", others: "" };
  for (const name of Object.keys(headers).sort()) {
    if (isKeyHeader(name) || EXPIRING_HEADER.test(name) || ATTEMPT_HEADER.test(name)) continue;
    texts[CREDENTIAL_HEADER.test(name) ? "credentials" : "others"] += `${name}:${textOf(headers[name])}\n`;
  }
  return texts;
}

function isKeyHeader(name: string): boolean {
  return /idempoten|^paypal-request-id$/i.test(name);
}

/** Returns the host and the path of a URL, with `*` for each part that looks like an id. */
function routeOf(url: string): string {
  const parts = url.split("?", 1)[0].split("/");
  if (parts.length < 3) return parts[0];
  let route = parts[2].slice(parts[2].indexOf("@") + 1);
  for (let at = 3; at < parts.length; at++) {
    const part = parts[at];
    route += part.length >= 16 || (part.length > 2 && /\d/.test(part)) ? "/*" : `/${part}`;
  }
  return route;
}

/** `isKnownKey` tells whether a package has generated that value for an earlier request, which it now retries. */
export function describeHttp(
  message: Message,
  options: CallOptions,
  isKnownKey: (value: string) => boolean,
  send: Outgoing["send"],
): Outgoing {
  const method = String(message.method ?? "GET").toUpperCase();
  const kind = `${method} ${routeOf(String(message.url))}`;
  const headers = (message.headers ?? {}) as Message;
  const keyHeader = Object.keys(headers).find(isKeyHeader);
  const key = keyHeader === undefined ? "" : String(headers[keyHeader]);
  const isRead = READS.includes(method);
  const drawer = key === "" ? undefined : isKnownKey(key) ? "package" : scheduler("drawerOf", key);
  if (drawer === "script" && !isRead) {
    const error = mark(coded(new TypeError(`the header \`${keyHeader}\` ${RANDOM_KEY}`), "W0045"), "bug");
    // A `catch` would take the refusal for a failure of the request.
    suspendTurn(error);
    throw error;
  }
  const libraryKey = drawer === "package" ? key : undefined;
  const outgoing: Outgoing = { type: "http", kind, text: "", isRead, message, options, keyHeader, libraryKey, send };
  // The script cannot change the message of `fetch`, but may change one of its own.
  return message.standard ? outgoing : withText(outgoing);
}

export function copyOf<Value>(value: Value): Value {
  return typeof value === "object" && value !== null ? (scheduler("copy", value) ?? [value])[0] : value;
}

export function quoteRequest({ type, kind, text }: Pick<Outgoing, "type" | "kind" | "text">): string {
  const contents = text.replace("\n", " ").trim();
  const target = type === "http" ? kind.slice(0, kind.indexOf(" ")) : kind;
  return `${target} ${contents.length > QUOTE_MAX ? `${contents.slice(0, QUOTE_MAX)}…` : contents}`;
}
