// `JSON.rawJSON` and `JSON.isRawJSON`.
// @triggers JSON.rawJSON JSON.isRawJSON

import { defineMethods } from "./define.ts";

const isRawJson = native("isRawJson");
const markRawJson = native("markRawJson");
const { parse } = JSON;

defineMethods(JSON, {
  rawJSON(value: unknown): object {
    const text = `${value}`;
    if (/^[[{]|^[\t\n\r ]|[\t\n\r ]$/.test(text)) {
      throw new SyntaxError("raw JSON must be one primitive value, without surrounding whitespace");
    }
    parse(text);
    return Object.freeze(markRawJson({ __proto__: null, rawJSON: text }));
  },
  isRawJSON(value: unknown): boolean {
    return isRawJson(value);
  },
});
