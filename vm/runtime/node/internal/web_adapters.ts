// Converts between the streams of Node.js and those of the web.

import { stream, type Duplex, type Readable, type Writable } from "../../libraries/node-streams.cjs";
import { type Callback, host } from "./host.ts";

interface WebReadable {
  getReader(): { read(): Promise<IteratorResult<unknown>>; cancel(reason: unknown): Promise<void> };
}

interface WebWritable {
  getWriter(): Record<"write" | "close" | "abort", (value?: unknown) => Promise<void>> & { closed: Promise<void> };
}

interface Controller {
  desiredSize: number;
  enqueue(chunk: unknown): void;
  close(): void;
  error(reason: unknown): void;
}

/** `web_classes.ts` makes sure that a program which calls `toWeb` has these globals. */
const create = (name: string, ...args: unknown[]): unknown => Reflect.construct(host[name] as Callback, args);

/** Calls back outside the promise, so that an exception in a listener does not become a rejection. */
function settle(promise: Promise<unknown>, done: Callback): void {
  promise.then(
    () => queueMicrotask(done),
    (error: unknown) => queueMicrotask(() => done(error)),
  );
}

function reading(source: WebReadable): { read(this: Readable): void; stop: (error: unknown) => Promise<void> } {
  const reader = source.getReader();
  return {
    read(): void {
      reader.read().then(({ done, value }) => this.push(done ? null : value)).catch(error => this.destroy(error));
    },
    stop: error => reader.cancel(error),
  };
}

function writing(sink: WebWritable): Record<"construct" | "write" | "final" | "stop", Callback> {
  const writer = sink.getWriter();
  return {
    construct(this: Writable, done: Callback): void {
      writer.closed.catch(error => this.destroy(error));
      done();
    },
    write: (chunk: unknown, _: string, done: Callback) => settle(writer.write(chunk), done),
    final: (done: Callback) => settle(writer.close(), done),
    stop: (error: unknown) => (error ? writer.abort(error) : writer.close()),
  };
}

function optionsFor(options: object | undefined, ...sides: { stop: Callback }[]): object {
  const destroy = (error: unknown, done: Callback): void =>
    settle(Promise.allSettled(sides.map(side => side.stop(error))), () => done(error));
  return Object.assign({}, options, ...sides, { destroy });
}

function readableToWeb(source: Readable, options?: { strategy?: object }): unknown {
  const isBinary = !source.readableObjectMode;
  let isCancelled = false;
  const start = (controller: Controller): void => {
    source.pause();
    source.on("data", (chunk: unknown) => {
      if (isCancelled) return;
      controller.enqueue(isBinary && chunk instanceof Uint8Array ? new Uint8Array(chunk) : chunk);
      if (controller.desiredSize <= 0) source.pause();
    });
    stream.finished(source, { writable: false }, (error: unknown) => {
      if (error) controller.error(error);
      else if (!isCancelled) controller.close();
    });
  };
  const cancel = (reason: unknown): void => {
    isCancelled = true;
    source.destroy(reason);
  };
  const size = (chunk: { length: number }): number => (isBinary ? chunk.length : 1);
  const strategy = options?.strategy ?? { highWaterMark: source.readableHighWaterMark, size };
  return create("ReadableStream", { start, pull: (): void => void source.resume(), cancel }, strategy);
}

function writableToWeb(sink: Writable): unknown {
  const finished = stream.promises.finished(sink, { readable: false });
  return create("WritableStream", {
    start: (controller: Controller): void => void finished.catch(error => controller.error(error)),
    write: (chunk: unknown): Promise<void> =>
      new Promise((resolve, reject) => {
        if (sink.write(chunk, (error: unknown) => (error ? reject(error) : resolve()))) resolve();
      }),
    close(): Promise<void> {
      sink.end();
      return finished;
    },
    abort: (reason: unknown): void => void sink.destroy(reason),
  });
}

export const readableAdapters = {
  fromWeb: (source: WebReadable, options?: object) => new stream.Readable(optionsFor(options, reading(source))),
  toWeb: readableToWeb,
};

export const writableAdapters = {
  fromWeb: (sink: WebWritable, options?: object) => new stream.Writable(optionsFor(options, writing(sink))),
  toWeb: writableToWeb,
};

export const duplexAdapters = {
  fromWeb: (pair: { readable: WebReadable; writable: WebWritable }, options?: object) =>
    new stream.Duplex(optionsFor(options, reading(pair.readable), writing(pair.writable))),
  toWeb: (duplex: Duplex) => ({ readable: readableToWeb(duplex), writable: writableToWeb(duplex) }),
};
