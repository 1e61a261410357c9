// `node:string_decoder`.

import { toBuffer } from "./internal/buffer.ts";
import { encodingOf } from "./internal/encodings.ts";
import { legacyClass } from "./internal/host.ts";

/** Returns how many bytes at the end must wait for the next chunk. */
function incompleteLength(bytes: Uint8Array, encoding: string): number {
  const { length } = bytes;
  if (encoding === "utf8") return runtime.decodeUtf8(bytes.subarray(-3), true).rest?.byteLength ?? 0;
  if (encoding.startsWith("base64")) return length % 3;
  if (encoding !== "utf16le") return 0;
  const endsWithHighSurrogate = (bytes[length - (length % 2) - 1] & 0xfc) === 0xd8;
  return (length % 2) + (endsWithHighSurrogate ? 2 : 0);
}

class Decoder {
  declare encoding: string;
  declare _pending: ArrayBuffer | undefined;

  write(chunk: string | ArrayBufferView): string {
    if (typeof chunk === "string") return chunk;
    const given = toBuffer("buf", chunk);
    const bytes = this._pending ? toBuffer("buf", runtime.joinBytes(this._pending, given)) : given;
    const end = bytes.length - incompleteLength(bytes, this.encoding);
    this._pending = end < bytes.length ? runtime.joinBytes(bytes.subarray(end)) : undefined;
    return bytes.toString(this.encoding, 0, end);
  }

  end(chunk?: string | ArrayBufferView): string {
    const text = chunk === undefined ? "" : this.write(chunk);
    const rest = this._pending;
    this._pending = undefined;
    return rest ? text + toBuffer("buf", rest).toString(this.encoding) : text;
  }
}

export default {
  StringDecoder: legacyClass(Decoder, function StringDecoder(this: Decoder, encoding?: string): void {
    this.encoding = encodingOf(encoding).name;
  }),
};
