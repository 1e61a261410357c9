// @globals Intl
// The `Intl` object. Each constructor is in a file of its own, which adds it if the program names it.

import { defineMembers, defineTag } from "./members.ts";
import { canonicalLocales } from "./tags.ts";

export const Intl = {};

type Class = new (...values: never[]) => object;

export function defineClass(name: string, type: Class): void {
  defineTag(type.prototype, `Intl.${name}`);
  defineMembers(Intl, { [name]: type });
}

/** Defines a class that also works without `new`. */
export function defineCallableClass(name: string, type: Class & { supportedLocalesOf: unknown }): void {
  function construct(...values: unknown[]): object {
    return Reflect.construct(type, values, new.target ?? type);
  }
  Object.defineProperty(construct, "name", { value: name });
  Object.defineProperty(construct, "prototype", { value: type.prototype, writable: false });
  defineMembers(construct, { supportedLocalesOf: type.supportedLocalesOf });
  defineMembers(type.prototype, { constructor: construct });
  defineClass(name, construct as unknown as Class);
}

defineTag(Intl, "Intl");
defineMembers(Intl, {
  getCanonicalLocales: (locales: unknown): string[] => canonicalLocales(locales),
});
defineMembers(globalThis, { Intl });
