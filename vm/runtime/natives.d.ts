// The built-in functions that a runtime file requests with `native`. Other files can add to this interface.

interface Natives {
  /** Returns the context of the innermost `runInContext` that has led to this code, also across waits. */
  currentContext(): unknown;
  runInContext<T>(context: object, run: () => T): T;

  /** Returns whether the modules are being evaluated, as opposed to a worker running. */
  isDeploying(): boolean;

  /** Sends a message to the target of an open call, without a key or a record. */
  acknowledgeStream(call: Promise<unknown>, message: object): void;
  /** Withdraws a call whose response has begun, and resolves its promise with `null`. */
  closeStream(call: Promise<unknown>): void;

  /** Serializes a short HTTP URL without credentials. */
  "fetch.plainUrl"(input: unknown): string | undefined;
  /** Converts an object or an array of pairs, if its names are distinct and its values are valid, trimmed strings. */
  "fetch.plainHeaderTable"(init: object): Map<string, string> | undefined;
  /** Converts a table whose values are all strings. */
  "fetch.plainHeaderRecord"(table: Map<string, unknown>, omitted: Set<string>): Record<string, string> | undefined;

  /** Lets an object select a secret as the value of a header, as the script's literal `{ secret: NAME }` can. */
  markSecret<T extends object>(value: T): T;
  isMarkedSecret(value: unknown): boolean;

  /** Compresses to raw DEFLATE, with a level from 0 to 9. */
  deflate(data: BufferSource, level: number): ArrayBuffer;
  /** Decompresses as much raw DEFLATE as there is. */
  inflate(data: BufferSource): [output: ArrayBuffer, consumed: number, status: "complete" | "incomplete" | "invalid"];
  crc32(data: BufferSource, start: number): number;
  adler32(data: BufferSource, start: number): number;

  /** Makes `JSON.stringify` write the object's property `rawJSON` in its place. */
  markRawJson(object: object): object;
  isRawJson(value: unknown): boolean;

  /** Returns the lower-case name of the encoding that a label of the Encoding standard refers to. */
  encodingName(label: string): string | undefined;
  /**
   * Keeps a byte order mark, and replaces errors with U+FFFD. `isValid` does not cover an incomplete last character,
   * which is left out if `isStream` is set.
   */
  decodeText(encoding: string, data: BufferSource, isStream: boolean): [text: string, isValid: boolean, isPartial: boolean];

  timeZoneNames(): string[];
  /** Offsets are in seconds. Returns `undefined` unless `zone` is the exact name of a zone. */
  timeZoneOffset(zone: string, time: number): [total: number, daylight: number, abbreviation: string, hasChanged?: true] | undefined;
  /** The locale can have the extensions `co`, `kn` and `kf`. */
  collate(left: string, right: string, locale: string, sensitivity: string, ignoresPunctuation: boolean): number;
  /** Returns the position after each segment. */
  segmentEnds(text: string, granularity: "grapheme" | "word" | "sentence"): number[];
}

/** Returns a built-in function. Call it at the top level, so that instances share the result. */
declare function native<Name extends keyof Natives>(name: Name): Natives[Name];

/** A file that the compiler generates. */
declare module "troupe:settings" {
  /** Whether the program imports a module of Node.js. */
  export const usesNode: boolean;
}

/** A file that the compiler generates: the exports of `libraries/locales/TAG.cjs` for the tags that the program names. */
declare module "troupe:locales" {
  const locales: Record<string, unknown>;
  export default locales;
}
