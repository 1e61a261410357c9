// `FormData`.
// @globals FormData
// @triggers fetch+.formData Request+.formData Response+.formData

import { Blob, File } from "./blob.ts";
import { defineInterfaces, definePairIteration, isObject, requireArguments, toText } from "./idl.ts";
import { decodeForm, encodeMultipart } from "./multipart.ts";
import type { Entry, Multipart } from "./multipart.ts";
import { optional } from "./optional.ts";

export interface FormSupport {
  /** Returns `undefined` for a value that is not a form. */
  encode(value: unknown): Multipart | undefined;
  decode(bytes: ArrayBuffer, contentType: string): FormData;
}

function toEntry(name: unknown, value: unknown, filename: unknown): Entry {
  if (!(value instanceof Blob)) {
    if (filename !== undefined) throw new TypeError("only a Blob can have a file name");
    return [toText(name), toText(value)];
  }
  const file = value instanceof File ? value : undefined;
  if (file && filename === undefined) return [toText(name), file];
  const options = { type: value.type, lastModified: file?.lastModified };
  return [toText(name), new File([value], filename === undefined ? "blob" : filename, options)];
}

export class FormData {
  #entries: Entry[] = [];

  static {
    definePairIteration(this, (form: FormData) => index => form.#entries[index]);
    optional.FormData = {
      encode: value => (isObject(value) && #entries in value ? encodeMultipart(value.#entries) : undefined),
      decode(bytes, contentType) {
        const form = new FormData();
        form.#entries = decodeForm(bytes, contentType);
        return form;
      },
    };
  }

  constructor(form?: unknown) {
    if (form !== undefined) throw new TypeError("`FormData` takes no argument; add the fields with `append`");
  }

  append(name: unknown, value: unknown, filename?: unknown): void {
    requireArguments(arguments.length, 2, "append");
    this.#entries.push(toEntry(name, value, filename));
  }

  set(name: unknown, value: unknown, filename?: unknown): void {
    requireArguments(arguments.length, 2, "set");
    const entry = toEntry(name, value, filename);
    const first = this.#entries.findIndex(other => other[0] === entry[0]);
    if (first < 0) this.#entries.push(entry);
    else this.#entries = this.#entries.with(first, entry).filter((other, at) => at <= first || other[0] !== entry[0]);
  }

  delete(name: unknown): void {
    requireArguments(arguments.length, 1, "delete");
    const key = toText(name);
    this.#entries = this.#entries.filter(entry => entry[0] !== key);
  }

  get(name: unknown): string | File | null {
    requireArguments(arguments.length, 1, "get");
    return this.#values(name)[0] ?? null;
  }

  getAll(name: unknown): (string | File)[] {
    requireArguments(arguments.length, 1, "getAll");
    return this.#values(name);
  }

  has(name: unknown): boolean {
    requireArguments(arguments.length, 1, "has");
    return this.#values(name).length > 0;
  }

  #values(name: unknown): (string | File)[] {
    const key = toText(name);
    return this.#entries.filter(entry => entry[0] === key).map(entry => entry[1]);
  }
}

defineInterfaces({ FormData });
