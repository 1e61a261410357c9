// @triggers DisplayNames

import { defineClass } from "./intl.ts";
import { unsupported } from "./options.ts";

/** The names of languages and regions are not among the data of a locale. */
class DisplayNames {
  constructor() {
    throw unsupported("Intl.DisplayNames");
  }

  static supportedLocalesOf(): never {
    throw unsupported("Intl.DisplayNames");
  }
}

defineClass("DisplayNames", DisplayNames);
