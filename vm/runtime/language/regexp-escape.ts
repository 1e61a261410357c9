// `RegExp.escape`.
// @triggers RegExp.escape

import { defineMethods } from "./define.ts";

const SPECIAL = /^[0-9A-Za-z]|([$()*+./?[\\\]^{|}])|[-,=<>#&!%:;@~'`"\s\p{Surrogate}]/gu;

function escapeCharacter(character: string, syntax: string | undefined): string {
  if (syntax) return `\\${syntax}`;
  const code = character.charCodeAt(0), hex = code.toString(16);
  if (code >= 9 && code <= 13) return `\\${"tnvfr"[code - 9]}`;
  return code <= 0xff ? `\\x${hex}` : `\\u${hex.padStart(4, "0")}`;
}

defineMethods(RegExp, {
  escape(text: unknown): string {
    if (typeof text !== "string") throw new TypeError("the argument of `RegExp.escape` must be a string");
    return text.replace(SPECIAL, escapeCharacter);
  },
});
