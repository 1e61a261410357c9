// The global `Buffer`. Importing `node:buffer` alone does not define it, so packages that test for it are unaffected.
//
// @node-globals Buffer

import { Buffer } from "./buffer.ts";

// `runtime.defineGlobals` would add a `Symbol.toStringTag`, but packages expect that of `Uint8Array`.
Object.defineProperty(globalThis, "Buffer", { value: Buffer, writable: true, configurable: true });
