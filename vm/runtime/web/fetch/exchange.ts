// Sends a request to the `Http` service, and turns its answer into a response.

import { optional } from "../optional.ts";
import { readDataUrl } from "./data-url.ts";
import type { Download } from "./download.ts";
import { plainHeaderRecord } from "./fast-path.ts";
import { joinValues } from "./headers.ts";
import type { HeaderTable, HeaderValue } from "./headers.ts";
import { hasIntegrity } from "./integrity.ts";
import { callOptions } from "./options.ts";
import type { CallOptions, FetchOptions } from "./options.ts";
import type { Content } from "./payload.ts";
import { networkError } from "./protocol.ts";
import type { Outcome } from "./protocol.ts";
import type { RequestState } from "./request.ts";
import { REDIRECT_STATUSES, receivedResponse } from "./response.ts";
import type { Response, Target } from "./response.ts";

/** What is kept of a request while it is in flight, which excludes its headers and body. */
type Exchange = Target & Pick<RequestState, "redirect" | "integrity" | "signal">;

/** The headers that the node sets. Browsers ignore most of them too, whereas `Http` would reject the request. */
const RESERVED_HEADERS = new Set(
  "connection content-length host keep-alive te traceparent tracestate trailer transfer-encoding upgrade".split(" "),
);

/** Libraries limit a request with a signal, and a language model can be silent for minutes. */
const IDLE_TIMEOUT_MS = 600_000;

function headersOf(table: HeaderTable): Record<string, HeaderValue> {
  const headers: [string, HeaderValue][] = [];
  for (const [name, values] of table) {
    if (RESERVED_HEADERS.has(name)) continue;
    if (typeof values === "string") headers.push([name, values]);
    else if (values.length === 1) headers.push([name, values[0]]);
    else if (values.every(value => typeof value === "string")) headers.push([name, joinValues(values, name)]);
    else throw new TypeError(`the header "${name}" has a secret and another value; use \`set\` instead of \`append\``);
  }
  return Object.fromEntries(headers);
}

function toResponse(outcome: Outcome, exchange: Exchange): Response {
  if (outcome.type === "error") throw networkError("fetch failed", outcome);
  if (exchange.redirect === "error" && REDIRECT_STATUSES.includes(outcome.status!)) {
    const message = `${exchange.url} redirects, and \`redirect\` is "error"`;
    throw networkError("fetch failed", { code: "E-http-redirect", message });
  }
  if (exchange.integrity && !hasIntegrity(outcome, exchange.integrity)) {
    throw networkError("fetch failed", { message: `the body of ${exchange.url} does not match \`integrity\`` });
  }
  return receivedResponse(outcome, exchange);
}

/** Handles the rejection of a call before any part of its response. */
function recover(error: Outcome, exchange: Exchange): unknown {
  const { signal } = exchange;
  if ((signal?.aborted && error === signal.reason) || error.code === "E-cancelled") throw error;
  if (error.status === undefined) throw networkError("fetch failed", error);
  return toResponse(error, exchange);
}

function callHttp(message: object, options: CallOptions): Promise<unknown> {
  return runtime.api.call(runtime.api.worker("Http"), message, options);
}

function receiveWhole(call: Promise<unknown>, exchange: Exchange): Promise<unknown> {
  const { signal } = exchange;
  const abort = (): void => runtime.abortCall(call, signal?.reason);
  signal?.addEventListener("abort", abort);
  const response = call.then(
    reply => {
      signal?.removeEventListener("abort", abort);
      return toResponse((reply ?? {}) as Outcome, exchange);
    },
    (error: Outcome) => {
      signal?.removeEventListener("abort", abort);
      return recover(error, exchange);
    },
  );
  return runtime.linkCall(call, response);
}

/** Makes a call whose response may arrive whole, as its reply, or in parts, as its progress. */
function callWithProgress(message: object, options: CallOptions, exchange: Exchange): Promise<unknown> {
  const { signal } = exchange;
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  let download: Download | undefined;
  options.progress = batch => {
    if (batch?.type !== "chunks") return;
    if (download) return download.receive(batch);
    const { Download } = optional.ReadableStream!;
    const head = Download.headOf(call, batch);
    if (!head) return;
    download = new Download(call, batch);
    resolve(receivedResponse(head, exchange, download.stream));
  };
  const call = callHttp(message, options);
  const abort = (): void => (download ? download.abort(signal?.reason) : runtime.abortCall(call, signal?.reason));
  signal?.addEventListener("abort", abort);
  const whole = call.then(
    reply => {
      signal?.removeEventListener("abort", abort);
      const outcome = (reply ?? {}) as Outcome;
      return download ? download.finish(outcome) : toResponse(outcome, exchange);
    },
    (error: Outcome) => {
      signal?.removeEventListener("abort", abort);
      return download ? download.fail(error) : recover(error, exchange);
    },
  );
  // The scheduler follows these functions to learn whether the script still waits for the call.
  whole.then(resolve, reject);
  return runtime.linkCall(call, promise);
}

export function send(request: RequestState, content: Content | undefined, given: FetchOptions): Promise<unknown> {
  const { method, redirect, integrity, signal } = request;
  const url = request.url.split("#", 1)[0];
  const exchange: Exchange = { url, method, redirect, integrity, signal };
  if (url.startsWith("data:")) return Promise.resolve(toResponse(readDataUrl(url), exchange));

  const options = callOptions(given);
  const headers = plainHeaderRecord(request.headers, RESERVED_HEADERS) ?? headersOf(request.headers);
  const message: Record<string, unknown> = { url, method, headers };
  if (typeof content === "string") message.body = content;
  else if (content) message.base64 = runtime.encodeBase64(content);
  if (redirect !== "follow") message.redirect = "manual";
  message.raw = true;
  message.standard = true;
  if (options.timeout === undefined) message.idleTimeout = IDLE_TIMEOUT_MS;
  if (!optional.ReadableStream || integrity) return receiveWhole(callHttp(message, options), exchange);
  message.stream = true;
  return callWithProgress(message, options, exchange);
}
