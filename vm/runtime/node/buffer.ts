// `node:buffer`.

import { Buffer, INSPECTED_BYTES, LENGTH_MAX, toBuffer } from "./internal/buffer.ts";
import { refusals } from "./internal/errors.ts";
import { withGlobals } from "./internal/host.ts";

export { Buffer };

const STRING_LENGTH_MAX = 536_870_888;

function SlowBuffer(size: number): Buffer {
  return Buffer.alloc(size);
}
SlowBuffer.prototype = Object.create(Buffer.prototype);

function transcode(source: Uint8Array, from: string, to: string): Buffer {
  const text = toBuffer("source", source).toString(from);
  const unmappable = /^ascii$/i.test(to) ? /[^ -~\p{Cc}]|[\x80-\x9f]/gu : /[\u0100-\u{10ffff}]/gu;
  return Buffer.from(/^(ascii|latin1|binary)$/i.test(to) ? text.replace(unmappable, "?") : text, to);
}

export default withGlobals(
  {
    Buffer,
    SlowBuffer,
    transcode,
    isUtf8: (input: BufferSource): boolean => runtime.decodeUtf8(input).isValid,
    isAscii: (input: BufferSource): boolean => !/[\x80-\xff]/.test(runtime.decodeLatin1(input)),
    kMaxLength: LENGTH_MAX,
    kStringMaxLength: STRING_LENGTH_MAX,
    constants: { MAX_LENGTH: LENGTH_MAX, MAX_STRING_LENGTH: STRING_LENGTH_MAX },
    INSPECT_MAX_BYTES: INSPECTED_BYTES,
    ...refusals("buffer", "resolveObjectURL", "pass the `Blob` itself"),
  },
  "Blob File atob btoa",
);
