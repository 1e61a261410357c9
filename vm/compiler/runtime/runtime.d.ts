// The object through which the runtime's files reach the VM. Scripts cannot name it.

/** A unit of cancellation. Everything that code begins belongs to the scope in which it runs. */
declare class Scope {
  private readonly scope: never;
}

/** The address of a worker or service. */
declare class Address {
  private readonly address: never;
}

interface Runtime {
  /** The script API. */
  api: {
    worker(target: unknown, key?: unknown): Address;
    call(target: Address, message: unknown, options?: object): Promise<unknown>;
    send(target: Address, message: unknown, options?: object): void;
    sleep(time: number): Promise<void>;
    remote: unknown;
  };
  /** The implementations of script API functions in async workers. */
  saga: unknown;
  attempt: unknown;
  race: unknown;
  forEach: unknown;
  /** The values of `process` and `require` in packages. */
  process: unknown;
  require: unknown;

  /** Withdraws a call and rejects its promise. */
  abortCall(call: Promise<unknown>, reason: unknown): void;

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
  /** Makes the next requests reuse the recorded keys. */
  beginTry(attempt: Scope): void;
  /** Returns the backoff before the next try, or `undefined` if the error is final. */
  retryDelay(attempt: Scope, error: unknown): number | undefined;
  endAttempt(attempt: Scope): void;
}

declare const runtime: Runtime;
