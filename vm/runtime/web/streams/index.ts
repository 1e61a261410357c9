// The classes of the Streams standard, and the facts about a stream that `fetch` needs.

export { ReadableByteStreamController, ReadableStreamBYOBRequest } from "./byte-controller.ts";
export { disturb, isDisturbed } from "./engine.ts";
export { ReadableStream, isByteStream } from "./readable.ts";
export type { SourceController, UnderlyingSource } from "./readable.ts";
export { ReadableStreamBYOBReader, ReadableStreamDefaultReader } from "./readers.ts";
export { ReadableStreamDefaultController } from "./sources.ts";
export { ByteLengthQueuingStrategy, CountQueuingStrategy } from "./strategies.ts";
export { TransformStream, TransformStreamDefaultController } from "./transform.ts";
export { WritableStream, WritableStreamDefaultController, WritableStreamDefaultWriter } from "./writable.ts";
