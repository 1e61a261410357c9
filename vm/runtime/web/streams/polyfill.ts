// The exports of `index.ts` from web-streams-polyfill, which programs had before semantics version 7.

// The library looks for `AbortController` and `DOMException` in the global object.
import "../events.ts";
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
} from "../../libraries/streams.cjs";

export {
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
};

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

export function isDisturbed(stream: ReadableStream): boolean {
  return stream._disturbed;
}

export function disturb(stream: ReadableStream): void {
  stream._disturbed = true;
}

export function isByteStream(stream: ReadableStream): boolean {
  return stream._readableStreamController instanceof ReadableByteStreamController;
}
