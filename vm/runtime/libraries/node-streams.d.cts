// The parts of `readable-stream` that the runtime uses.

type Callback = (...args: any[]) => void;

interface Stream {
  destroyed: boolean;
  on(name: string, listener: Callback): this;
  once(name: string, listener: Callback): this;
  emit(name: string, ...args: unknown[]): boolean;
  listenerCount(name: string): number;
  destroy(error?: unknown): this;
}

export interface Readable extends Stream {
  readableObjectMode: boolean;
  readableHighWaterMark: number;
  push(chunk: unknown): boolean;
  pause(): this;
  resume(): this;
}

export interface Writable extends Stream {
  writableEnded: boolean;
  write(chunk: unknown, done?: Callback): boolean;
  end(...args: unknown[]): this;
}

export interface Duplex extends Readable, Writable {}

export const stream: {
  Readable: new (options?: object) => Readable;
  Writable: new (options?: object) => Writable;
  Duplex: new (options?: object) => Duplex;
  Transform: new (options?: object) => Duplex;
  finished(stream: Stream, options: object, done: Callback): void;
  promises: { finished(stream: Stream, options?: object): Promise<void> };
};
