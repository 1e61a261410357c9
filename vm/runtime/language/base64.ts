// The methods of `Uint8Array` for Base64.
// @triggers Uint8Array.fromBase64 .toBase64 .setFromBase64

import { checkKind, checkText, complete, sizeOf, write, type Decoded } from "./bytes.ts";
import { defineMethods, isObject } from "./define.ts";

type Options = Record<string, unknown> | undefined;

const SPACE = /[\t\n\f\r ]+/g;

/** Returns an option, which is the first of the allowed values by default. */
function choice(options: Options, name: string, allowed: string[]): string {
  if (options !== undefined && !isObject(options)) throw new TypeError("the options must be an object");
  const value = options?.[name];
  if (value === undefined) return allowed[0];
  if (!allowed.includes(value as string)) throw new TypeError(`\`${name}\` must be one of ${allowed.join(", ")}`);
  return value as string;
}

const isUrl = (options: Options): boolean => choice(options, "alphabet", ["base64", "base64url"]) === "base64url";
const handling = (options: Options): string =>
  choice(options, "lastChunkHandling", ["loose", "strict", "stop-before-partial"]);

/** Returns the position after a number of characters that are not white space. */
function positionAfter(text: string, count: number): number {
  for (const { index, 0: space } of text.matchAll(SPACE)) {
    if (index >= count) break;
    count += space.length;
  }
  return count;
}

function decode(text: string, usesUrl: boolean, lastChunk: string, sizeMax: number): Decoded {
  const compact = text.replace(SPACE, ""), end = compact.search(usesUrl ? /[^\w-]|$/ : /[^A-Za-z\d+/]|$/);
  const rest = compact.slice(end), partial = end % 4, whole = end - partial;
  const digits = usesUrl ? compact.replaceAll("-", "+").replaceAll("_", "/") : compact;
  const upTo = (count: number, problem?: string): Decoded => ({
    bytes: new Uint8Array(runtime.decodeBase64(digits.slice(0, count))!),
    read: positionAfter(text, count),
    error: problem === undefined ? undefined : new SyntaxError(`invalid Base64: ${problem}`),
  });
  // Decoding stops, without looking further, once the target is full or the next chunk cannot fit.
  const fitting = 4 * Math.floor(sizeMax / 3), spare = sizeMax % 3;
  if (end >= fitting + (spare === 0 ? 0 : spare + 2)) return upTo(fitting);
  if (rest === "" && partial === 0) return { ...upTo(end), read: text.length };
  const isPadded = partial >= 2 && rest === "=".repeat(4 - partial);
  if (lastChunk === "stop-before-partial" && (rest === "" || (partial === 2 && rest === "="))) return upTo(whole);
  if (!isPadded && rest !== "") return upTo(whole, "unexpected character or padding");
  if (partial === 1 || (!isPadded && lastChunk === "strict")) return upTo(whole, "the last chunk is incomplete");
  if (lastChunk === "strict" && !(partial === 2 ? "AQgw" : "AEIMQUYcgkosw048").includes(digits[end - 1])) {
    return upTo(whole, "the last chunk has extra bits");
  }
  return { ...upTo(end), read: text.length };
}

defineMethods(Uint8Array, {
  fromBase64(text: unknown, options: Options = undefined): Uint8Array {
    checkText(text);
    return complete(decode(text, isUrl(options), handling(options), Number.MAX_SAFE_INTEGER));
  },
});

defineMethods(Uint8Array.prototype, {
  toBase64(this: Uint8Array, options: Options = undefined): string {
    checkKind(this);
    const usesUrl = isUrl(options), omitsPadding = options?.omitPadding, size = sizeOf(this);
    const padded = runtime.encodeBase64(this);
    const text = omitsPadding ? padded.slice(0, Math.ceil((size * 4) / 3)) : padded;
    return usesUrl ? text.replaceAll("+", "-").replaceAll("/", "_") : text;
  },
  setFromBase64(this: Uint8Array, text: unknown, options: Options = undefined): object {
    checkKind(this);
    checkText(text);
    return write(this, decode(text, isUrl(options), handling(options), sizeOf(this)));
  },
});
