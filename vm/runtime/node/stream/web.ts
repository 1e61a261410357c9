// `node:stream/web`.

import "../../web/streams.ts";
import { withGlobals } from "../internal/host.ts";

export default withGlobals(
  {},
  "ReadableStream ReadableStreamDefaultReader ReadableStreamBYOBReader ReadableStreamBYOBRequest " +
    "ReadableByteStreamController ReadableStreamDefaultController TransformStream TransformStreamDefaultController " +
    "WritableStream WritableStreamDefaultWriter WritableStreamDefaultController ByteLengthQueuingStrategy " +
    "CountQueuingStrategy TextEncoderStream TextDecoderStream CompressionStream DecompressionStream",
);
