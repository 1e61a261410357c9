// The Streams standard.
// @globals ByteLengthQueuingStrategy CountQueuingStrategy ReadableByteStreamController ReadableStream
// @globals ReadableStreamBYOBReader ReadableStreamBYOBRequest ReadableStreamDefaultController
// @globals ReadableStreamDefaultReader TransformStream TransformStreamDefaultController WritableStream
// @globals WritableStreamDefaultController WritableStreamDefaultWriter
// @triggers fetch+.body Request+.body Response+.body .getReader .pipeThrough .pipeTo
// @triggers Blob+.stream File+.stream FormData+.stream .blob+.stream .formData+.stream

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

/** The class that the library uses for chunks and for pending reads and writes. */
interface Queue {
  _cursor: number;
  _size: number;
  _front: { _elements: unknown[] };
  shift(this: Queue): unknown;
}

// A queue keeps an empty slot for each of its last 16,384 items. Every turn would store those again, for each queue of
// a pipe, so a queue that has become empty starts over.
const queuePrototype: Queue = Object.getPrototypeOf(new ReadableStream()._readableStreamController._queue);
const { shift } = queuePrototype;
queuePrototype.shift = function () {
  const item = shift.call(this);
  if (this._size === 0) this._cursor = this._front._elements.length = 0;
  return item;
};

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
