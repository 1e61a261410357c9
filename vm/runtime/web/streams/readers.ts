// `ReadableStreamDefaultReader` and `ReadableStreamBYOBReader`.

import { toOptions } from "../idl.ts";
import type { ByteSource } from "./byte-source.ts";
import { acquireReader, cancel, closedOf, hooksOf, read, releaseReader, streamOf } from "./engine.ts";
import { toCount } from "./options.ts";
import { deferred, rejecting } from "./promises.ts";
import { lengthOf } from "./views.ts";

export type ReadResult<Chunk> = { done: false; value: Chunk } | { done: true; value: Chunk | undefined };

const READER = "ReadableStreamDefaultReader";
const BYOB_READER = "ReadableStreamBYOBReader";

function lockedStream(reader: object, kind: StreamClass): object {
  const stream = streamOf(reader, kind);
  if (!stream) throw new TypeError("the reader has released its lock on the stream");
  return stream;
}

function closedPromise(reader: object, kind: StreamClass): Promise<undefined> {
  return rejecting(() => {
    streamOf(reader, kind);
    return closedOf(reader);
  });
}

export class ReadableStreamDefaultReader<Chunk = unknown> {
  constructor(stream: object) {
    acquireReader(this, stream, false);
  }

  get closed(): Promise<undefined> {
    return closedPromise(this, READER);
  }

  cancel(reason: unknown = undefined): Promise<undefined> {
    return rejecting(() => cancel(lockedStream(this, READER), reason));
  }

  read(): Promise<ReadResult<Chunk>> {
    return read(this) as Promise<ReadResult<Chunk>>;
  }

  releaseLock(): void {
    if (streamOf(this, READER)) releaseReader(this);
  }
}

function readMinimum(view: ArrayBufferView, options: { min?: number } | undefined): number {
  if (!ArrayBuffer.isView(view)) throw new TypeError("`read` requires a typed array or a DataView");
  const { min = 1 } = toOptions(options);
  const minimum = toCount(min, "min");
  if (view.buffer.byteLength === 0 || view.byteLength === 0) throw new TypeError("the view must not be empty or detached");
  if (minimum === 0) throw new TypeError("`min` must be greater than 0");
  if (minimum > lengthOf(view)) throw new RangeError("`min` must not exceed the length of the view");
  return minimum;
}

export class ReadableStreamBYOBReader {
  constructor(stream: object) {
    acquireReader(this, stream, true);
  }

  get closed(): Promise<undefined> {
    return closedPromise(this, BYOB_READER);
  }

  cancel(reason: unknown = undefined): Promise<undefined> {
    return rejecting(() => cancel(lockedStream(this, BYOB_READER), reason));
  }

  read(view: ArrayBufferView, options: { min?: number } | undefined = undefined): Promise<ReadResult<ArrayBufferView>> {
    return rejecting(() => {
      streamOf(this, BYOB_READER);
      const minimum = readMinimum(view, options);
      const source = hooksOf(lockedStream(this, BYOB_READER)) as ByteSource;
      const { promise, resolve, reject } = deferred<ReadResult<ArrayBufferView>>();
      source.readInto(view, minimum, {
        chunk: value => resolve({ value, done: false }),
        close: value => resolve({ value, done: true }),
        error: reject,
      });
      return promise;
    });
  }

  releaseLock(): void {
    if (streamOf(this, BYOB_READER)) releaseReader(this);
  }
}
