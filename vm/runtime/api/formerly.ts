// The entries of the option `formerly` that concern methods. The shard applies them; see `vm/src/methods`.

import { requireOption } from "./options.ts";
import type { Options } from "./options.ts";

const ENTRY = /^[^\s()=]+(\(.*\)( by position)?)?$/;

/** Reading the property would run a getter of that name. */
function isMethod(holder: object | null | undefined, name: string): boolean {
  if (!holder || holder === Object.prototype) return false;
  const own = Object.getOwnPropertyDescriptor(holder, name);
  return own ? typeof own.value === "function" : isMethod(Object.getPrototypeOf(holder), name);
}

/** Records the former methods on a class, and returns its options without them. */
export function takeFormerMethods(body: object, options: Options): Options {
  if (!options.formerly || typeof options.formerly !== "object") return options;
  const fields: Options = {};
  const lines: string[] = [];
  for (const [name, given] of Object.entries(options.formerly)) {
    if (!isMethod((body as { prototype?: object }).prototype, name)) {
      requireOption(!String(given).includes("("), `formerly.${name}`, "the name of a field, because the class has no such method");
      fields[name] = given;
      continue;
    }
    for (const entry of [given].flat()) {
      requireOption(typeof entry === "string" && ENTRY.test(entry), `formerly.${name}`, 'a former method, such as "add", "add(cents)" or "add(cents) by position"');
      lines.push(`${name}=${entry}`);
    }
  }
  if (lines.length > 0) Object.defineProperty(body, "#formerly", { value: lines.join("\n") });
  return { ...options, formerly: fields };
}
