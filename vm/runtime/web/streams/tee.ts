// `ReadableStream.prototype.tee`.

import { ByteSource } from "./byte-source.ts";
import { acquireReader, cancel, closedOf, enqueue, failReadable, kindOf, readWith, releaseReader, requestClose } from "./engine.ts";
import { defer, deferred, propagate, upon } from "./promises.ts";
import { setUpSource } from "./sources.ts";
import { copyOf } from "./views.ts";

type Pair<Value> = [Value, Value];
type Side = 0 | 1;

/** Cancels the original stream once both branches are cancelled. */
class Cancellation {
  readonly isCancelled: Pair<boolean> = [false, false];
  #reasons: Pair<unknown> = [undefined, undefined];
  #result = deferred<undefined>();
  #stream: object;

  constructor(stream: object) {
    this.#stream = stream;
  }

  cancel(side: Side, reason: unknown): Promise<undefined> {
    this.isCancelled[side] = true;
    this.#reasons[side] = reason;
    if (this.isCancelled[1 - side]) this.#result.resolve(cancel(this.#stream, this.#reasons));
    return this.#result.promise;
  }

  /** Reports that the original stream has ended. A branch that was cancelled alone has waited for that. */
  end(): void {
    if (!this.isCancelled[0] || !this.isCancelled[1]) this.#result.resolve(undefined);
  }
}

/** Makes two empty objects the branches of a default stream. */
export function teeChunks(stream: object, branches: Pair<object>): void {
  const reader = {};
  acquireReader(reader, stream, false);
  const cancellation = new Cancellation(stream);
  let isReading = false;
  let readsAgain = false;

  const request: ReadRequest = {
    // The delay lets an error that follows this chunk at once overtake it, as it would without `tee`.
    chunk: chunk =>
      defer(() => {
        readsAgain = false;
        enqueue(branches[0], chunk);
        enqueue(branches[1], chunk);
        isReading = false;
        if (readsAgain) pull();
      }),
    close: () =>
      propagate(() => {
        isReading = false;
        requestClose(branches[0]);
        requestClose(branches[1]);
        cancellation.end();
      }),
    error() {
      isReading = false;
    },
  };

  function pull(): void {
    readsAgain = isReading;
    if (isReading) return;
    isReading = true;
    readWith(reader, request);
  }

  for (const side of [0, 1] as const) {
    setUpSource(branches[side], { start: undefined, pull, cancel: reason => cancellation.cancel(side, reason), underlying: undefined }, 1);
  }
  void upon(closedOf(reader), undefined, error => {
    failReadable(branches[0], error);
    failReadable(branches[1], error);
    cancellation.end();
  });
}

/** The branches of a byte stream. Each gets its own copy of the bytes, and can be read into its own buffers. */
export class ByteTee {
  #source: ByteSource;
  #branches: Pair<ByteSource>;
  #cancellation: Cancellation;
  #reader: object | undefined;
  #isReading = false;
  #readsAgain: Pair<boolean> = [false, false];

  constructor(source: ByteSource, branches: Pair<object>) {
    this.#source = source;
    this.#cancellation = new Cancellation(source.stream);
    this.#useReader(false);
    const connect = (side: Side): ByteSource => {
      const pull = (): void => this.#pull(side);
      return new ByteSource(branches[side], { start: undefined, pull, cancel: reason => this.#cancellation.cancel(side, reason) }, 0);
    };
    this.#branches = [connect(0), connect(1)];
  }

  /** Returns a reader of this kind, which replaces one of the other. */
  #useReader(isByob: boolean): object {
    const earlier = this.#reader;
    if (earlier && isByob === (kindOf(earlier) === "ReadableStreamBYOBReader")) return earlier;
    if (earlier) releaseReader(earlier);
    const reader = {};
    acquireReader(reader, this.#source.stream, isByob);
    this.#reader = reader;
    void upon(closedOf(reader), undefined, error => {
      if (this.#reader !== reader) return;
      for (const branch of this.#branches) branch.fail(error);
      this.#cancellation.end();
    });
    return reader;
  }

  #pull(side: Side): void {
    if (this.#isReading) {
      this.#readsAgain[side] = true;
      return;
    }
    this.#isReading = true;
    const view = this.#branches[side].request()?.view;
    if (view) this.#readInto(view, side);
    else this.#readChunk();
  }

  #readChunk(): void {
    const [first, second] = this.#branches;
    const request: ReadRequest<Uint8Array> = {
      chunk: chunk =>
        this.#distribute(() => {
          const copy = first.canEnqueue && second.canEnqueue ? copyOf(chunk) : chunk;
          first.enqueue(chunk);
          second.enqueue(copy);
        }),
      close: () => this.#close(() => this.#branches.forEach(endPendingRead)),
      error: () => void (this.#isReading = false),
    };
    readWith(this.#useReader(false), request);
  }

  #readInto(view: Uint8Array, side: Side): void {
    const own = this.#branches[side];
    const other = this.#branches[1 - side];
    const isOwnCancelled = (): boolean => this.#cancellation.isCancelled[side];
    this.#useReader(true);
    this.#source.readInto(view, 1, {
      chunk: chunk =>
        this.#distribute(() => {
          const copy = copyOf(chunk);
          if (!isOwnCancelled() && own.hasTargets) own.respondWithNewView(chunk);
          other.enqueue(copy);
        }),
      close: chunk =>
        this.#close(() => {
          if (!chunk) return;
          if (!isOwnCancelled() && own.hasTargets) own.respondWithNewView(chunk);
          endPendingRead(other);
        }),
      error: () => void (this.#isReading = false),
    });
  }

  /** Passes a chunk on in a later job, like `teeChunks`. */
  #distribute(deliver: () => void): void {
    defer(() => {
      this.#readsAgain = [false, false];
      deliver();
      this.#isReading = false;
      if (this.#readsAgain[0]) this.#pull(0);
      else if (this.#readsAgain[1]) this.#pull(1);
    });
  }

  #close(returnBuffers: () => void): void {
    propagate(() => this.#closeBranches(returnBuffers));
  }

  #closeBranches(returnBuffers: () => void): void {
    this.#isReading = false;
    for (const branch of this.#branches) {
      try {
        branch.close();
      } catch {
        // The bytes end within an element of this branch's view. Its reader has received that error.
      }
    }
    returnBuffers();
    this.#cancellation.end();
  }
}

/** Returns the buffer of a BYOB read on a closed branch. */
function endPendingRead(branch: ByteSource): void {
  if (branch.hasTargets) branch.respond(0);
}
