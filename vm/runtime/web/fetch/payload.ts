// The body of a request or response. It is a string or a buffer unless a script provides or asks for a stream.

import { isBufferSource } from "../idl.ts";
import { optional, required } from "../optional.ts";
import type { BodyStream } from "./body-streams.ts";
import type { HeaderTable } from "./headers.ts";

/** Buffers are never modified, so they may be shared. */
export type Content = string | ArrayBuffer;

/** With neither field, it has been read. A kept response therefore does not store its body twice. */
export interface Payload {
  content: Content | undefined;
  stream: BodyStream | undefined;
}

export function payloadOf(content: Content | undefined, stream?: BodyStream): Payload {
  return { content, stream };
}

function convert(body: unknown): [Payload, string?] {
  if (typeof body === "object") {
    if (isBufferSource(body)) return [payloadOf(runtime.joinBytes(body))];
    // By its tag, because an instance that has migrated can hold an object of an earlier class.
    if ((body as Record<symbol, unknown>)[Symbol.toStringTag] === "URLSearchParams") {
      return [payloadOf(`${body}`), "application/x-www-form-urlencoded;charset=UTF-8"];
    }
    const bytes = optional.Blob?.bytesOf(body);
    if (bytes) return [payloadOf(bytes), (body as { type: string }).type];
    const form = optional.FormData?.encode(body);
    if (form) return [payloadOf(form.bytes), form.type];
    if (optional.ReadableStream?.isStream(body)) return [requireUsable(payloadOf(undefined, body))];
    if (Symbol.asyncIterator in body!) {
      return [payloadOf(undefined, required("ReadableStream").fromIterable(body as AsyncIterable<string>))];
    }
  }
  return [payloadOf(`${body}`.toWellFormed()), "text/plain;charset=UTF-8"];
}

/** Converts a body that is not null, and adds its type to the headers unless they have one. */
export function extract(body: unknown, headers: HeaderTable): Payload {
  const converted = convert(body);
  if (converted[1] && !headers.has("content-type")) headers.set("content-type", converted[1]);
  return converted[0];
}

export function isUsed({ content, stream }: Payload): boolean {
  return stream ? required("ReadableStream").isDisturbed(stream) : content === undefined;
}

function requireUsable(payload: Payload): Payload {
  if (isUsed(payload)) throw new TypeError("the body has already been read; `clone()` it first");
  if (payload.stream?.locked) throw new TypeError("the body is locked to a reader; release it first");
  return payload;
}

/** Marks a stream as read, and leaves it locked. */
function discard(stream: BodyStream): void {
  void stream.getReader().cancel();
}

export function streamOf(payload: Payload): BodyStream {
  if (payload.stream) return payload.stream;
  const { content } = payload;
  payload.stream = required("ReadableStream").fromContent(content ?? "");
  payload.content = undefined;
  if (content === undefined) discard(payload.stream);
  return payload.stream;
}

/** Consumes a payload. Returns its stream only if the bytes are not known yet. */
export function take(payload: Payload): Content | BodyStream {
  const { content, stream } = requireUsable(payload);
  payload.content = undefined;
  if (!stream) return content!;
  const known = optional.ReadableStream!.contentOf(stream);
  if (known === undefined) return stream;
  discard(stream);
  return known;
}

export function isContent(taken: Content | BodyStream): taken is Content {
  return typeof taken === "string" || taken instanceof ArrayBuffer;
}

/** Consumes a payload, and returns a new one with its bytes. */
export function move(payload: Payload): Payload {
  const taken = take(payload);
  return isContent(taken) ? payloadOf(taken) : payloadOf(undefined, optional.ReadableStream!.move(taken));
}

export function copy(payload: Payload): Payload {
  const { content, stream } = requireUsable(payload);
  const known = stream ? optional.ReadableStream!.contentOf(stream) : content;
  if (known !== undefined) return payloadOf(known);
  const branches = optional.ReadableStream!.tee(stream!);
  payload.stream = branches[0];
  return payloadOf(undefined, branches[1]);
}
