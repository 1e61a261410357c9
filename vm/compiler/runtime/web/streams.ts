// The Streams standard.
// @globals ByteLengthQueuingStrategy CountQueuingStrategy ReadableByteStreamController ReadableStream
// @globals ReadableStreamBYOBReader ReadableStreamBYOBRequest ReadableStreamDefaultController
// @globals ReadableStreamDefaultReader TransformStream TransformStreamDefaultController WritableStream
// @globals WritableStreamDefaultController WritableStreamDefaultWriter
// @triggers .body .stream .getReader .pipeThrough .pipeTo

// The library looks for `AbortController` and `DOMException` in the global object.
import "./events.ts";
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
} from "../libraries/streams.cjs";
import { bodyStreams } from "./fetch/body-streams.ts";
import { Download } from "./fetch/download.ts";
import { optional } from "./optional.ts";

export { ReadableStream, TransformStream, WritableStream };

export type StreamSupport = typeof bodyStreams & { Download: typeof Download };

optional.ReadableStream = { ...bodyStreams, Download };

runtime.defineGlobals({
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
