// The base of the classes of `node:crypto` that are also streams.

import stream from "../stream.ts";
import type { Callback } from "./host.ts";

/** Few of these objects are used as streams, so each gets a stream's state only when that is first read. */
export abstract class LazyTransform {
  #options: object | undefined;

  declare push: (chunk: unknown) => boolean;

  constructor(options?: object) {
    this.#options = options;
  }

  static {
    Object.setPrototypeOf(this.prototype, stream.Transform.prototype);
    const names = ["_readableState", "_writableState", "_events"];
    const start = (target: LazyTransform): void => {
      for (const name of names) {
        Object.defineProperty(target, name, { value: undefined, writable: true, configurable: true, enumerable: true });
      }
      (stream.Transform as unknown as Callback).call(target, target.#options);
    };
    for (const name of names) {
      Object.defineProperty(this.prototype, name, {
        configurable: true,
        get(this: object): unknown {
          if (!(#options in this)) return undefined;
          start(this);
          return Reflect.get(this, name);
        },
      });
    }
  }

  /** Consumes a chunk, and returns the output for it, if any. */
  protected abstract _consume(chunk: unknown, encoding: string): unknown;
  /** Returns the output at the end of the input, if any. */
  protected abstract _complete(): unknown;

  _transform(chunk: unknown, encoding: string, done: Callback): void {
    this.#respond(done, () => this._consume(chunk, encoding));
  }

  _flush(done: Callback): void {
    this.#respond(done, () => this._complete());
  }

  #respond(done: Callback, produce: () => unknown): void {
    try {
      const output = produce();
      if (output !== undefined) this.push(output);
    } catch (error) {
      return done(error);
    }
    done();
  }
}
