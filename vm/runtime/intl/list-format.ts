// @triggers ListFormat

import { defineClass } from "./intl.ts";
import { listParts, LISTS, type ListType } from "./lists.ts";
import { matchLocale, supportedLocales } from "./negotiation.ts";
import { checkMatcher, choice, requireOptions, type Width, WIDTHS } from "./options.ts";
import { type Part, textOf } from "./parts.ts";
import { canonicalLocales } from "./tags.ts";

class ListFormat {
  #locale: string;
  #owner: string;
  #type: ListType;
  #style: Width;

  constructor(locales: unknown = undefined, input: unknown = undefined) {
    const requested = canonicalLocales(locales);
    const options = requireOptions(input);
    checkMatcher(options);
    const match = matchLocale(requested, LISTS);
    this.#locale = match.base;
    this.#owner = match.owner;
    this.#type = choice(options, "type", ["conjunction", "disjunction", "unit"]) ?? "conjunction";
    this.#style = choice(options, "style", WIDTHS) ?? "long";
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, LISTS);
  }

  #parts(list: Iterable<unknown> = []): Part[] {
    const items: Part[][] = [];
    for (const value of list) {
      if (typeof value !== "string") throw new TypeError(`Iterable yielded a ${typeof value}, which is not a string`);
      items.push([{ type: "element", value }]);
    }
    return listParts(this.#owner, this.#type, this.#style, items);
  }

  format(list?: Iterable<unknown>): string {
    return textOf(this.#parts(list));
  }

  formatToParts(list?: Iterable<unknown>): Part[] {
    return this.#parts(list);
  }

  resolvedOptions(): object {
    return { locale: this.#locale, type: this.#type, style: this.#style };
  }
}

defineClass("ListFormat", ListFormat);
