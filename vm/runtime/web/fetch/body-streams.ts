// Converts between the content of a body and a stream. Only a program that has streams includes this file.

import { joinAll } from "../bytes.ts";
import type { AbortSignal } from "../events.ts";
import { ReadableStream, disturb, isByteStream, isDisturbed } from "../streams/index.ts";
import type { UnderlyingSource } from "../streams/index.ts";
import type { Content } from "./payload.ts";

declare function structuredClone<T>(value: T): T;

/** Marks the streams that the runtime has made. A `WeakMap` would be module state that every instance changes. */
const ORIGIN = Symbol();

export type BodyStream = ReadableStream<Uint8Array> & {
  [ORIGIN]?: {
    /** All the bytes, until the stream is read. */
    content?: Content;
    isDownload?: boolean;
  };
};

/** The most that can be collected from a download. The chunks, their copy and its text must fit in one turn. */
const COLLECTED_BYTES_MAX = 12 << 20;

function withOrigin(stream: BodyStream, origin: BodyStream[typeof ORIGIN]): BodyStream {
  return origin ? Object.defineProperty(stream, ORIGIN, { value: origin }) : stream;
}

export function asDownload(stream: BodyStream): BodyStream {
  return withOrigin(stream, { isDownload: true });
}

function fromContent(given: Content): BodyStream {
  const origin: { content?: Content } = { content: given };
  const stream = new ReadableStream<Uint8Array>({
    type: "bytes",
    pull(controller) {
      const content = origin.content!;
      origin.content = undefined;
      // The stream detaches the buffer, so it needs its own.
      const bytes = typeof content === "string" ? runtime.encodeUtf8(content) : runtime.joinBytes(content);
      if (bytes.byteLength > 0) controller.enqueue(new Uint8Array(bytes));
      controller.close();
      controller.byobRequest?.respond(0);
    },
    cancel() {
      origin.content = undefined;
    },
  });
  return withOrigin(stream, origin);
}

/** Accepts what Node.js accepts as a body: its own streams, those of other libraries, and async generators. */
function fromIterable(chunks: AsyncIterable<string | BufferSource>): BodyStream {
  async function* encode(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      yield new Uint8Array(typeof chunk === "string" ? runtime.encodeUtf8(chunk) : runtime.joinBytes(chunk));
    }
  }
  return withOrigin(ReadableStream.from(encode()), {});
}

function relay(stream: BodyStream, convert: (chunk: Uint8Array) => Uint8Array): BodyStream {
  const reader = stream.getReader();
  const source: UnderlyingSource<Uint8Array> = {
    async pull(controller) {
      const next = await reader.read();
      if (next.done) controller.close();
      else controller.enqueue(convert(next.value));
    },
    cancel: reason => reader.cancel(reason),
  };
  return new ReadableStream(source, { highWaterMark: 0 });
}

function tooLarge(): TypeError {
  const message = "the response exceeds 12 MiB; read it in parts from `response.body`";
  return Object.assign(new TypeError(message), { code: "E-http-too-large", passing: false });
}

async function collect(stream: BodyStream, signal?: AbortSignal): Promise<ArrayBuffer> {
  const reader = stream.getReader();
  const cancel = (reason: unknown): void => void reader.cancel(reason).catch(() => {});
  const abort = (): void => cancel(signal?.reason);
  const chunks: Uint8Array[] = [];
  let room = stream[ORIGIN]?.isDownload ? COLLECTED_BYTES_MAX : Infinity;
  signal?.addEventListener("abort", abort);
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      if (!(next.value instanceof Uint8Array)) throw new TypeError("each chunk of a body must be a Uint8Array");
      room -= next.value.length;
      if (room < 0) {
        const error = tooLarge();
        cancel(error);
        throw error;
      }
      chunks.push(next.value);
    }
  } finally {
    signal?.removeEventListener("abort", abort);
  }
  if (signal?.aborted) throw signal.reason;
  return joinAll(chunks);
}

export const bodyStreams = {
  fromContent,
  fromIterable,
  collect,
  isDisturbed,

  isStream: (value: unknown): value is BodyStream => value instanceof ReadableStream,

  /** Returns whether the script has made the stream, rather than the runtime. */
  isCustom: (stream: BodyStream): boolean => !stream[ORIGIN],

  /** Returns all the bytes of an unread stream if they are known, so that nothing needs to wait for them. */
  contentOf: (stream: BodyStream): Content | undefined => stream[ORIGIN]?.content,

  tee(stream: BodyStream): BodyStream[] {
    const [first, second] = stream.tee();
    // A byte stream copies its chunks. Those of any other would be shared, and a reader may modify them.
    const branches = [first, isByteStream(stream) ? second : relay(second, structuredClone)];
    return branches.map(branch => withOrigin(branch, stream[ORIGIN]));
  },

  /** Moves the bytes to a new stream, and leaves this one locked and disturbed. */
  move(stream: BodyStream): BodyStream {
    disturb(stream);
    const moved = relay(stream, chunk => chunk);
    return withOrigin(moved, stream[ORIGIN]);
  },
};
