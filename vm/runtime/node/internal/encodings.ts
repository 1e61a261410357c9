// The character encodings of `Buffer`. Built-in functions do the work for each byte.

import { coded } from "./errors.ts";

export interface Encoding {
  name: string;
  encode(text: string): ArrayBuffer;
  decode(bytes: Uint8Array): string;
}

/** The most arguments to pass in one call. */
const BATCH = 4096;
const HEX = Array.from({ length: 256 }, (_, byte): string => byte.toString(16).padStart(2, "0"));

function codeUnits(text: string): Uint16Array<ArrayBuffer> {
  const units = new Uint16Array(text.length);
  for (let at = 0; at < text.length; at++) units[at] = text.charCodeAt(at);
  return units;
}

function encodeLatin1(text: string): ArrayBuffer {
  return runtime.encodeLatin1(text) ?? new Uint8Array(codeUnits(text)).buffer;
}

/** Accepts both alphabets, skips other characters, and stops at the padding. */
function parseBase64(text: string): ArrayBuffer {
  const exact = runtime.decodeBase64(text);
  if (exact) return exact;
  const digits = text.split("=", 1)[0].replaceAll("-", "+").replaceAll("_", "/").replace(/[^A-Za-z\d+/]+/g, "");
  return runtime.decodeBase64(digits.length % 4 === 1 ? digits.slice(0, -1) : digits)!;
}

function parseHex(text: string): ArrayBuffer {
  const invalid = text.search(/[^\da-f]/i);
  const bytes = new Uint8Array((invalid < 0 ? text.length : invalid) >> 1);
  for (let at = 0; at < bytes.length; at++) bytes[at] = parseInt(text.slice(2 * at, 2 * at + 2), 16);
  return bytes.buffer;
}

function formatHex(bytes: Uint8Array): string {
  const digits: string[] = [];
  for (let at = 0; at < bytes.length; at++) digits.push(HEX[bytes[at]]);
  return digits.join("");
}

function decodeUtf16(bytes: Uint8Array): string {
  const units = new Uint16Array(runtime.joinBytes(bytes), 0, bytes.length >> 1);
  let text = "";
  for (let at = 0; at < units.length; at += BATCH) {
    text += Reflect.apply(String.fromCharCode, undefined, units.subarray(at, at + BATCH));
  }
  return text;
}

function decodeAscii(bytes: Uint8Array): string {
  return runtime.decodeLatin1(bytes).replace(/[\x80-\xff]/g, high => String.fromCharCode(high.charCodeAt(0) & 0x7f));
}

function formatBase64Url(bytes: Uint8Array): string {
  return runtime.encodeBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

const ENCODINGS = new Map<string, Encoding>();

function define(labels: string, encode: Encoding["encode"], decode: Encoding["decode"]): void {
  const names = labels.split(" ");
  const encoding = { name: names[0], encode, decode };
  for (const name of names) ENCODINGS.set(name, encoding);
}

define("utf8 utf-8", text => runtime.encodeUtf8(text), bytes => runtime.decodeUtf8(bytes).text);
define("utf16le utf-16le ucs2 ucs-2", text => codeUnits(text).buffer, decodeUtf16);
define("latin1 binary", encodeLatin1, bytes => runtime.decodeLatin1(bytes));
define("ascii", encodeLatin1, decodeAscii);
define("base64", parseBase64, bytes => runtime.encodeBase64(bytes));
define("base64url", parseBase64, formatBase64Url);
define("hex", parseHex, formatHex);

export function findEncoding(label: unknown): Encoding | undefined {
  return typeof label === "string" ? ENCODINGS.get(label.toLowerCase()) : undefined;
}

/** Returns UTF-8 if there is no label. */
export function encodingOf(label: unknown): Encoding {
  const encoding = findEncoding(`${label || "utf8"}`);
  if (encoding) return encoding;
  throw coded(new TypeError(`Unknown encoding: ${label}`), "ERR_UNKNOWN_ENCODING");
}
