// Connects a default readable stream to its source.

import { desiredSize, enqueue, failReadable, initReadable, requestClose, startReadable, streamOf } from "./engine.ts";
import { blank, illegalConstructor } from "./options.ts";
import type { QueuingStrategy } from "./options.ts";
import { propagate, resolved, upon } from "./promises.ts";

const CONTROLLER = "ReadableStreamDefaultController";

export class ReadableStreamDefaultController<Chunk = unknown> {
  constructor() {
    illegalConstructor();
  }

  get desiredSize(): number | null {
    return desiredSize(streamOf(this, CONTROLLER)!);
  }

  close(): void {
    if (!requestClose(streamOf(this, CONTROLLER)!)) throw new TypeError("the stream is closing, closed or errored");
  }

  enqueue(chunk: Chunk | undefined = undefined): void {
    if (!enqueue(streamOf(this, CONTROLLER)!, chunk)) throw new TypeError("the stream is closing, closed or errored");
  }

  error(reason: unknown = undefined): void {
    failReadable(streamOf(this, CONTROLLER)!, reason);
  }
}

export interface Source {
  start: ((controller: ReadableStreamDefaultController) => unknown) | undefined;
  /** A function, or the controller of a transform stream. */
  pull: object | undefined;
  cancel(reason: unknown): unknown;
  /** The receiver of `pull`. */
  underlying: unknown;
}

export function setUpSource(stream: object, source: Source, highWaterMark: number, size?: QueuingStrategy["size"]): void {
  const controller = blank(ReadableStreamDefaultController);
  const { cancel } = source;
  const hooks: SourceHooks = { cancel: reason => propagate(() => cancel(reason)) };
  initReadable(stream, { controller, hooks, highWaterMark, size, algorithm: source.pull, underlying: source.underlying });
  void upon(resolved(source.start?.(controller)), () => startReadable(stream), error => failReadable(stream, error));
}
