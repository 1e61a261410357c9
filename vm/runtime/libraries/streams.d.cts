// The parts of web-streams-polyfill that `web/streams/polyfill.ts` uses or passes on.

export class ReadableStream {
  /** The library's own record of whether the stream has been read or cancelled. */
  _disturbed: boolean;
  readonly _readableStreamController: { _queue: object };
}

export const ReadableByteStreamController: new () => object;

export const ByteLengthQueuingStrategy: object;
export const CountQueuingStrategy: object;
export const ReadableStreamBYOBReader: object;
export const ReadableStreamBYOBRequest: object;
export const ReadableStreamDefaultController: object;
export const ReadableStreamDefaultReader: object;
export const TransformStream: object;
export const TransformStreamDefaultController: object;
export const WritableStream: object;
export const WritableStreamDefaultController: object;
export const WritableStreamDefaultWriter: object;
