// The object through which the runtime's files reach the VM. Scripts cannot name it.

/** A unit of cancellation. Everything that code begins belongs to the scope in which it runs. */
interface Scope {
  readonly scope: never;
}

/** The address of a worker or service. */
interface Address {
  readonly address: never;
}

type BufferSource = ArrayBuffer | ArrayBufferView;

/** The properties of a `URL`. */
type UrlParts = Record<
  | "href" | "origin" | "protocol" | "username" | "password" | "host" | "hostname" | "port"
  | "pathname" | "search" | "hash",
  string
>;

/** A time on the clock of a step, which stands still while the step resends a request. */
interface Deadline {
  hasPassed(): boolean;
  /** Returns the id of a timer that fires at that time. */
  setTimer(callback: () => void): number;
}

interface Runtime {
  /** The script API. */
  api: {
    worker(target: unknown, key?: unknown): Address;
    call(target: Address, message: unknown, options?: object): Promise<unknown>;
    send(target: Address, message: unknown, options?: object): void;
    sleep(time: number | Date): Promise<void>;
    until(test: () => boolean): Promise<unknown>;
    remote: unknown;
  };
  /** The implementations of script API functions in `tasks.ts`. */
  saga: unknown;
  attempt(body: () => unknown, options?: Record<string, unknown>): Promise<unknown>;
  race: unknown;
  forEach: unknown;
  /** The values of `performance`, `process` and `require` in packages. */
  performance: unknown;
  process: unknown;
  require: unknown;

  /** Withdraws a call and rejects its promise. */
  abortCall(call: Promise<unknown>, reason: unknown): void;
  /** Makes `derived` stand for the call too, so that the call is in doubt if `derived` loses a race. */
  linkCall<T>(call: Promise<unknown>, derived: Promise<T>): Promise<T>;

  /** Creates a scope inside the current one. */
  newScope(): Scope;
  /** Calls a function in a scope. */
  runIn<T>(scope: Scope, run: () => T): T;
  /** Cancels a scope after the current job. The promise resolves once all that it began has ended. */
  cancelScope(scope: Scope): Promise<void>;

  beginSaga(): Scope;
  addUndo(saga: Scope, undo: unknown): void;
  /** Returns the scope in which the undos run, which a cancellation does not interrupt. */
  beginUndos(saga: Scope): Scope;
  /** Removes and returns the last undo. */
  nextUndo(saga: Scope): (() => unknown) | undefined;
  /** Reports that the undo which `nextUndo` returned last has failed. */
  failUndo(saga: Scope, error: unknown): void;
  endSaga(saga: Scope): void;

  /** Validates the options of `attempt`, and starts recording idempotency keys. */
  beginAttempt(options: unknown): Scope;
  /** Returns the backoff before the next try, or `undefined` if the error is final. */
  retryDelay(attempt: Scope, error: unknown): number | undefined;
  endAttempt(attempt: Scope): void;

  /** Defines globals that are not enumerable, and gives each class its `Symbol.toStringTag`. */
  defineGlobals(values: object): void;

  /** Copies the bytes of all sources into a new buffer. */
  joinBytes(...sources: BufferSource[]): ArrayBuffer;
  /** Replaces unpaired surrogates with U+FFFD. */
  encodeUtf8(text: string): ArrayBuffer;
  /** Replaces invalid bytes with U+FFFD. If `isPartial`, an incomplete last character is returned as `rest`. */
  decodeUtf8(source: BufferSource, isPartial?: boolean): { text: string; isValid: boolean; rest?: ArrayBuffer };
  /** Returns `undefined` if a code unit exceeds 255. */
  encodeLatin1(text: string): ArrayBuffer | undefined;
  decodeLatin1(source: BufferSource): string;
  encodeBase64(source: BufferSource): string;
  /** Ignores white space and missing padding. Returns `undefined` for invalid input. */
  decodeBase64(text: string): ArrayBuffer | undefined;

  /** Returns `undefined` for an invalid URL. */
  parseUrl(input: string, base?: string): UrlParts | undefined;
  /** Sets a part other than `href` and `origin`. Returns `undefined` if the standard ignores the value. */
  updateUrl(href: string, part: keyof UrlParts, value: string): UrlParts | undefined;
  parseQuery(query: string): [string, string][];
  encodeQueryPart(text: string): string;

  digest(hash: string, data: BufferSource): ArrayBuffer;
  hmac(hash: string, key: BufferSource, data: BufferSource): ArrayBuffer;
  randomBytes(count: number): ArrayBuffer;
  randomUuid(): string;
  /** Returns a placeholder for a secret that the script has named in a header. */
  placeholderOf?(name: string): string;
  /** Tests whether a text is one of the program's variables. */
  isOwnPlaceholder?(text: string): boolean;
  /** The next request, if the runtime itself asks the node about a secret. */
  secretRequest?: object | undefined;
  /** Defined by the module `troupe`. */
  deadlineIn?(milliseconds: number): Deadline;
}

declare const runtime: Runtime;

// The built-in globals that the language's own declarations lack.

declare function queueMicrotask(callback: () => void): void;
declare function setTimeout(callback: () => void, milliseconds: number): number;
declare function clearTimeout(timer: number): void;

interface ErrorConstructor {
  captureStackTrace(error: object): void;
}

type AbortSignal = import("./web/abort.ts").AbortSignal;

declare const console: { warn(...values: unknown[]): void };
