// The methods with which `Request` and `Response` read their bodies.

import type { Blob } from "../blob.ts";
import type { FormData } from "../form-data.ts";
import { required } from "../optional.ts";
import type { BodyStream } from "./body-streams.ts";
import { joinValues, tableOf } from "./headers.ts";
import type { HeaderSource } from "./headers.ts";
import { isContent, isUsed, streamOf, take } from "./payload.ts";
import type { Content, Payload } from "./payload.ts";

export interface Message extends HeaderSource {
  payload: Payload | null;
}

/** The members that `defineBody` adds. */
export interface Body {
  readonly body: BodyStream | null;
  readonly bodyUsed: boolean;
  text(): Promise<string>;
  json(): Promise<unknown>;
  arrayBuffer(): Promise<ArrayBuffer>;
  bytes(): Promise<Uint8Array>;
  blob(): Promise<Blob>;
  formData(): Promise<FormData>;
}

function asText(content: Content): string {
  const text = typeof content === "string" ? content : runtime.decodeUtf8(content).text;
  return text[0] === "\ufeff" ? text.slice(1) : text;
}

function asJson(content: Content): unknown {
  return JSON.parse(asText(content));
}

function asBuffer(content: Content): ArrayBuffer {
  return typeof content === "string" ? runtime.encodeUtf8(content) : runtime.joinBytes(content);
}

function asBytes(content: Content): Uint8Array {
  return new Uint8Array(asBuffer(content));
}

function typeOf(message: Message): string {
  return joinValues(tableOf(message).get("content-type") ?? "", "content-type");
}

function asBlob(content: Content, message: Message): Blob {
  return new (required("Blob").Blob)([content], { type: typeOf(message).replace(/\s*;\s*/g, ";") });
}

function asForm(content: Content, message: Message): FormData {
  return required("FormData").decode(asBuffer(content), typeOf(message));
}

export function defineBody<Owner extends object>(prototype: Owner, messageOf: (owner: Owner) => Message): void {
  async function read<T>(owner: Owner, convert: (content: Content, message: Message) => T): Promise<T> {
    const message = messageOf(owner);
    const taken = message.payload ? take(message.payload) : "";
    return convert(isContent(taken) ? taken : await required("ReadableStream").collect(taken), message);
  }

  const members: Body & ThisType<Owner> = {
    get body() {
      const { payload } = messageOf(this as Owner);
      return payload && streamOf(payload);
    },
    get bodyUsed() {
      const { payload } = messageOf(this as Owner);
      return payload !== null && isUsed(payload);
    },
    text() {
      return read(this, asText);
    },
    json() {
      return read(this, asJson);
    },
    arrayBuffer() {
      return read(this, asBuffer);
    },
    bytes() {
      return read(this, asBytes);
    },
    blob() {
      return read(this, asBlob);
    },
    formData() {
      return read(this, asForm);
    },
  };
  Object.defineProperties(prototype, Object.getOwnPropertyDescriptors(members));
}
