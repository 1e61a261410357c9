// The class `IncomingMessage`, which presents a `Response` as a readable stream.

import { STATUS_CODES } from "../../libraries/http-constants.cjs";
import type { Response } from "../../web/fetch.ts";
import type { Body } from "../../web/fetch/body.ts";
import { toBuffer } from "./buffer.ts";
import { coded } from "./errors.ts";
import type { Callback } from "./host.ts";
import stream from "../stream.ts";

interface Reader {
  read(): Promise<{ done: boolean; value?: Uint8Array }>;
}

/** What a response needs of its request. */
interface Exchange {
  socket: unknown;
  setTimeout(delay: number): unknown;
  destroy(error?: unknown): unknown;
  _noteActivity(): void;
}

export class IncomingMessage extends stream.Readable {
  httpVersion = "1.1";
  httpVersionMajor = 1;
  httpVersionMinor = 1;
  statusCode: number | null = null;
  statusMessage: string | null = null;
  method = null;
  url = "";
  headers: Record<string, string | string[]> = {};
  headersDistinct: Record<string, string[]> = {};
  rawHeaders: string[] = [];
  trailers = {};
  rawTrailers = [];
  complete = false;
  aborted = false;
  socket: unknown;
  connection: unknown;
  req: Exchange | undefined;
  #reader: Reader | undefined;

  static of(response: Response, request: Exchange): IncomingMessage {
    const message = new IncomingMessage();
    message.statusCode = response.status;
    message.statusMessage = response.statusText || (STATUS_CODES[response.status] ?? "");
    message.req = request;
    message.socket = message.connection = request.socket;
    message.#reader = (response as Response & Body).body?.getReader();
    for (const [name, value] of response.headers as Iterable<[string, string]>) {
      const values = (message.headersDistinct[name] ??= []);
      values.push(value);
      message.headers[name] = name === "set-cookie" ? values : value;
      message.rawHeaders.push(name, value);
    }
    return message;
  }

  setTimeout(delay: number, listener?: Callback): this {
    if (listener) this.on("timeout", listener);
    this.req?.setTimeout(delay);
    return this;
  }

  _read(): void {
    // As a microtask of its own, an exception in a listener is uncaught instead of rejecting a promise.
    Promise.resolve(this.#reader?.read()).then(
      next => queueMicrotask(() => this.#receive(next?.value)),
      (cause: unknown) => this.destroy(coded(new Error("aborted", { cause }), "ECONNRESET")),
    );
  }

  _destroy(error: unknown, done: Callback): void {
    if (!this.complete) {
      this.aborted = true;
      this.emit("aborted");
    }
    this.req?.destroy();
    // As in Node.js, an interrupted response is no error unless somebody listens for one.
    done(this.listenerCount("error") > 0 ? error : null);
  }

  #receive(bytes: Uint8Array | undefined): void {
    if (this.destroyed) return;
    this.req?._noteActivity();
    this.complete = !bytes;
    this.push(bytes ? toBuffer("chunk", bytes) : null);
  }
}
