// The APIs that `fetch` and `Blob` use only if the program has them. Each file registers itself at deploy time.

import type { BlobSupport } from "./blob.ts";
import type { FormSupport } from "./form-data.ts";
import type { StreamSupport } from "./streams.ts";

interface OptionalApis {
  Blob?: BlobSupport;
  FormData?: FormSupport;
  ReadableStream?: StreamSupport;
}

export const optional: OptionalApis = {};

/** Returns an API, which is missing only if the program has reached a method by a computed name. */
export function required<Name extends keyof OptionalApis>(name: Name): NonNullable<OptionalApis[Name]> {
  const api = optional[name];
  if (api) return api;
  const message = `this program was compiled without ${name}; add \`globalThis.${name};\` to a script to include it`;
  throw Object.assign(new TypeError(message), { code: "E-unsupported" });
}
