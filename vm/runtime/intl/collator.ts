// @triggers Collator

import { type Collation, collationOf, compare } from "./collation.ts";
import { defineCallableClass } from "./intl.ts";
import { supportedLocales } from "./negotiation.ts";

type Comparison = (left: unknown, right: unknown) => number;

function bind(collation: Collation): Comparison {
  return (left, right) => compare(collation, `${left}`, `${right}`);
}

class Collator {
  #collation: Collation;
  #compare?: Comparison;

  constructor(locales?: unknown, options?: unknown) {
    this.#collation = collationOf(locales, options);
  }

  static supportedLocalesOf(locales: unknown, options: unknown = undefined): string[] {
    return supportedLocales(locales, options, undefined);
  }

  get compare(): Comparison {
    return (this.#compare ??= bind(this.#collation));
  }

  resolvedOptions(): object {
    const { table: _table, ...options } = this.#collation;
    return options;
  }
}

defineCallableClass("Collator", Collator);
