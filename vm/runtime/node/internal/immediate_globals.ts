// The globals `setImmediate` and `clearImmediate`.
//
// @node-globals setImmediate clearImmediate

import { clear, setImmediate } from "./timers.ts";

for (const [name, value] of Object.entries({ setImmediate, clearImmediate: clear })) {
  Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
}
