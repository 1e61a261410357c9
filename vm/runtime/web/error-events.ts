// `ErrorEvent` and `PromiseRejectionEvent`.
// @globals ErrorEvent PromiseRejectionEvent

import type { EventOptions } from "./event-target.ts";
import { Event } from "./events.ts";
import { defineInterfaces, isObject, requireArguments, toOptions, toText } from "./idl.ts";

interface ErrorDetails {
  colno: number;
  error: unknown;
  filename: string;
  lineno: number;
  message: string;
}

export class ErrorEvent extends Event {
  #details: ErrorDetails;

  constructor(type: unknown, options?: EventOptions & Partial<ErrorDetails>) {
    requireArguments(arguments.length, 1, "ErrorEvent");
    super(type, options);
    const { colno = 0, error, filename = "", lineno = 0, message = "" } = toOptions(options);
    const position = { colno: colno >>> 0, filename: toText(filename), lineno: lineno >>> 0 };
    this.#details = { ...position, error, message: `${message}` };
  }

  get message(): string {
    return this.#details.message;
  }

  get filename(): string {
    return this.#details.filename;
  }

  get lineno(): number {
    return this.#details.lineno;
  }

  get colno(): number {
    return this.#details.colno;
  }

  get error(): unknown {
    return this.#details.error;
  }
}

export class PromiseRejectionEvent extends Event {
  #promise: object;
  #reason: unknown;

  constructor(type: unknown, options: EventOptions & { promise: object; reason?: unknown }) {
    super(type, options);
    const { promise, reason } = toOptions(options);
    if (!isObject(promise)) throw new TypeError("`PromiseRejectionEvent` requires the option `promise`");
    this.#promise = promise;
    this.#reason = reason;
  }

  get promise(): object {
    return this.#promise;
  }

  get reason(): unknown {
    return this.#reason;
  }
}

defineInterfaces({ ErrorEvent, PromiseRejectionEvent });
