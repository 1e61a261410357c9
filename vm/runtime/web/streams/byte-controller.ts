// `ReadableByteStreamController` and `ReadableStreamBYOBRequest`, through which a script uses a `ByteSource`.

import { INTERNAL } from "../idl.ts";
import type { ByteSource } from "./byte-source.ts";
import { illegalConstructor, toCount } from "./options.ts";
import { requireAttached } from "./views.ts";

function requireView(value: unknown, method: string): ArrayBufferView {
  if (!ArrayBuffer.isView(value)) throw new TypeError(`\`${method}\` requires a typed array or a DataView`);
  return value;
}

export class ReadableStreamBYOBRequest {
  #source: ByteSource;

  constructor(token: unknown = undefined, source?: ByteSource) {
    if (token !== INTERNAL) illegalConstructor();
    this.#source = source!;
  }

  get view(): Uint8Array | null {
    return this.#source.viewFor(this);
  }

  respond(bytesWritten: number): void {
    const count = toCount(bytesWritten, "bytesWritten");
    requireAttached(this.#currentView().buffer);
    this.#source.respond(count);
  }

  respondWithNewView(view: ArrayBufferView): void {
    requireView(view, "respondWithNewView");
    this.#currentView();
    this.#source.respondWithNewView(view);
  }

  #currentView(): Uint8Array {
    const view = this.#source.viewFor(this);
    if (!view) throw new TypeError("the request has already been answered");
    return view;
  }
}

export class ReadableByteStreamController {
  #source: ByteSource;

  constructor(token: unknown = undefined, source?: ByteSource) {
    if (token !== INTERNAL) illegalConstructor();
    this.#source = source!;
  }

  get byobRequest(): ReadableStreamBYOBRequest | null {
    return this.#source.request();
  }

  get desiredSize(): number | null {
    return this.#source.desiredSize;
  }

  close(): void {
    this.#openSource().close();
  }

  enqueue(chunk: ArrayBufferView): void {
    const { buffer } = requireView(chunk, "enqueue");
    if (buffer.byteLength === 0 || chunk.byteLength === 0) throw new TypeError("a chunk must not be empty or detached");
    this.#openSource().enqueue(chunk);
  }

  error(reason: unknown = undefined): void {
    this.#source.fail(reason);
  }

  #openSource(): ByteSource {
    if (!this.#source.canEnqueue) throw new TypeError("the stream is closing, closed or errored");
    return this.#source;
  }
}
