// `fetch`, which calls the `Http` service, and its classes.
// @globals fetch Headers Request Response

import type { Body } from "./fetch/body.ts";
import { send } from "./fetch/exchange.ts";
import { Headers } from "./fetch/headers.ts";
import type { FetchOptions } from "./fetch/options.ts";
import { isContent, take } from "./fetch/payload.ts";
import { Request, newRequestState } from "./fetch/request.ts";
import { Response } from "./fetch/response.ts";
import { defineInterfaces, toOptions } from "./idl.ts";
import { required } from "./optional.ts";

export { Headers, Request, Response };

const isDeploying = native("isDeploying");

function start(input: unknown, options: FetchOptions): Promise<unknown> {
  const request = newRequestState(input, options);
  const { payload, signal } = request;
  if (signal?.aborted) {
    payload?.stream?.cancel(signal.reason).catch(() => {});
    throw signal.reason;
  }
  const body = payload ? take(payload) : undefined;
  if (body === undefined || isContent(body)) return send(request, body, options);
  // A request is one message, so that it can be repeated.
  const collected = required("ReadableStream").collect(body, signal);
  return collected.then(content => send(request, content, options));
}

export function fetch(input: unknown, options: FetchOptions | null = null): Promise<Response & Body> {
  if (isDeploying()) {
    // Unlike a rejection, this fails the deploy at the caller's line.
    const message = "fetch cannot be used while a script is deployed; call it in a worker";
    throw Object.assign(new TypeError(message), { code: "E0304" });
  }
  try {
    return start(input, toOptions(options)) as Promise<Response & Body>;
  } catch (error) {
    return Promise.reject(error);
  }
}

defineInterfaces({ Headers, Request, Response });
runtime.defineGlobals({ fetch });
