// The Streams standard.
// @globals ByteLengthQueuingStrategy CountQueuingStrategy ReadableByteStreamController ReadableStream
// @globals ReadableStreamBYOBReader ReadableStreamBYOBRequest ReadableStreamDefaultController
// @globals ReadableStreamDefaultReader TransformStream TransformStreamDefaultController WritableStream
// @globals WritableStreamDefaultController WritableStreamDefaultWriter
// @triggers fetch+.body Request+.body Response+.body .getReader .pipeThrough .pipeTo
// @triggers Blob+.stream File+.stream FormData+.stream .blob+.stream .formData+.stream

import { bodyStreams } from "./fetch/body-streams.ts";
import { Download } from "./fetch/download.ts";
import { defineInterfaces } from "./idl.ts";
import { optional } from "./optional.ts";
import {
  ByteLengthQueuingStrategy,
  CountQueuingStrategy,
  ReadableByteStreamController,
  ReadableStream,
  ReadableStreamBYOBReader,
  ReadableStreamBYOBRequest,
  ReadableStreamDefaultController,
  ReadableStreamDefaultReader,
  TransformStream,
  TransformStreamDefaultController,
  WritableStream,
  WritableStreamDefaultController,
  WritableStreamDefaultWriter,
} from "./streams/index.ts";

export { ReadableStream, TransformStream, WritableStream };

export type StreamSupport = typeof bodyStreams & { Download: typeof Download };

optional.ReadableStream = { ...bodyStreams, Download };

defineInterfaces({
  ByteLengthQueuingStrategy,
  CountQueuingStrategy,
  ReadableByteStreamController,
  ReadableStream,
  ReadableStreamBYOBReader,
  ReadableStreamBYOBRequest,
  ReadableStreamDefaultController,
  ReadableStreamDefaultReader,
  TransformStream,
  TransformStreamDefaultController,
  WritableStream,
  WritableStreamDefaultController,
  WritableStreamDefaultWriter,
});
