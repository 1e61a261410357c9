// The global `crypto`, with its random values. `subtle.ts` adds the rest if the program uses it.
// @globals crypto Crypto

import { DOMException, QuotaExceededError } from "../web/exceptions.ts";
import { INTERNAL, defineInterfaces } from "../web/idl.ts";
import type { SubtleCrypto } from "./subtle.ts";

const RANDOM_BYTES_MAX = 65536;

const isDeploying = native("isDeploying");

export const optional: { subtle?: SubtleCrypto } = {};

export class Crypto {
  constructor(token: unknown = undefined) {
    if (token !== INTERNAL) throw new TypeError("`Crypto` has no constructor; use the global `crypto`");
  }

  get subtle(): SubtleCrypto {
    if (optional.subtle) return optional.subtle;
    const message = "this program was compiled without SubtleCrypto; add `crypto.subtle;` to a script to include it";
    throw Object.assign(new TypeError(message), { code: "E-unsupported" });
  }

  getRandomValues<View extends ArrayBufferView>(array: View): View {
    const type = ArrayBuffer.isView(array) ? Object.prototype.toString.call(array) : "";
    if (!/int/i.test(type)) {
      throw new DOMException("`getRandomValues` requires a typed array of integers", "TypeMismatchError");
    }
    if (array.byteLength > RANDOM_BYTES_MAX) {
      throw new QuotaExceededError(`\`getRandomValues\` fills at most ${RANDOM_BYTES_MAX} bytes`);
    }
    // Some packages call this while they load, to learn whether it works. The VM's own error cannot be caught.
    if (isDeploying()) {
      throw Object.assign(new Error("`crypto` gives random values only in a running worker"), { code: "E0304" });
    }
    const bytes = new Uint8Array(runtime.randomBytes(array.byteLength));
    new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(bytes);
    return array;
  }

  randomUUID(): string {
    return runtime.randomUuid();
  }
}

export const crypto = new Crypto(INTERNAL);

defineInterfaces({ Crypto });
runtime.defineGlobals({ crypto });
