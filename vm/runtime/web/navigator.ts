// `navigator`, by which libraries recognise the runtime.
// @globals Navigator navigator

import { INTERNAL, defineInterfaces } from "./idl.ts";

class Navigator {
  constructor(token: symbol) {
    if (token !== INTERNAL) throw new TypeError("`Navigator` has no constructor; use `navigator`");
  }

  get userAgent(): string {
    return "Troupe";
  }
}

defineInterfaces({ Navigator });
runtime.defineGlobals({ navigator: new Navigator(INTERNAL) });
