// The operations of the scheduler on which the module `troupe` is built. `vm/src/tasks/turn/operations.rs` implements them.

interface Scheduler {
  /** Records a workflow or an actor. Only the build stage implements it. */
  (operation: "defineWorker", body: unknown, options: object): unknown;
  /** Attaches a task to the current handler or run. Returns its cause: 32 digits, and then the number of its undos. */
  (operation: "beginFrame", task: object): string;
  /** Creates a scope in the current one. A step or a try has a span, and no cancellation reaches into a shield. */
  (operation: "beginTask", task: object | undefined, kind: "plain" | "step" | "try" | "shield", name?: string | number): Scope;
  /** Decides whether the cancellations that begin from now on reach into a scope. */
  (operation: "setShield", scope: Scope, isShield: boolean): void;
  (operation: "setTask", scope: Scope, task: object): void;
  /** Ends the span of a scope. */
  (operation: "endTask", scope: Scope, error?: unknown): void;
  /** Sets the code under which an uncaught error is reported. */
  (operation: "setCode", error: Error, code: string): void;
  /** Returns whether the current job is so long that further work should get a job of its own. */
  (operation: "isJobLong"): boolean;
  (operation: "mergeSaga", inner: Scope, outer: Scope): void;

  /** Suspends the run after this turn. `error` gets the stack of the code that awaits `step`. */
  (operation: "awaitOperator", error: Error, step: Promise<unknown> | undefined, body: unknown): Promise<unknown>;
  (operation: "awaitUpgrade"): Promise<void>;
  /** Undoes this turn and suspends the run. Returns false, and does nothing, while the run is being cancelled. */
  (operation: "suspendTurn", error: unknown): boolean;
  /** Like `suspendTurn`, if the error is the bug of a called method, and is certain to fail the run. */
  (operation: "suspendIfUncaught", error: unknown): boolean;
  /** If the error is this turn's reply and the bug of a called method, tells what has become of that method's changes. */
  (operation: "calledBug", error: unknown): "rolled back" | "kept" | undefined;
  /** Returns the values of the instance's fields, including the private ones. */
  (operation: "fields"): unknown[];
  /** Returns those that they had before the running method, if this turn has started it. */
  (operation: "initialFields"): unknown[] | undefined;
  /** Returns their names, in the same order. That of a private field begins with `#`. */
  (operation: "fieldNames"): string[];
  /** Returns the names of the fields in whose values this turn has changed something. */
  (operation: "changedFields"): string[];
  /** Returns the changes since the originals that the VM has put into this list. */
  (operation: "compareOriginals", originals: object[]): import("./progress/records.ts").Change[];
  /** Undoes such a change. Returns false if other code has changed the same data since the comparison. */
  (operation: "restoreOriginal", original: object): boolean;
  (operation: "setField", name: string, value: unknown): void;
  /** Returns the names and values of the variables that a function shares with the call that has created it. */
  (operation: "variables", body: unknown): [string, unknown][];
  (operation: "setVariable", body: unknown, name: string, value: unknown): void;
  /** With a retry, says that this turn repeats a completed step. `revertFields` or its end then undoes its changes to older data. */
  (operation: "repeatStep", retry: object | undefined): void;
  (operation: "revertFields"): void;
  (operation: "isConcurrent", method: string): boolean;
  /** Reports that a method has thrown. It keeps its changes, unless the engine has thrown the error in the method's first turn. */
  (operation: "failMethod", error: unknown, isBug: boolean): void;
  /** Returns whether the script's own code has made an error. */
  (operation: "isOwnError", error: Error): boolean;
  /** Returns the reasons of the latest rejected promises that have no listener. */
  (operation: "unhandledErrors"): unknown[];
  /** Returns whether a function of the script's own code is on the stack. */
  (operation: "isInOwnCode"): boolean;
  /** Returns whether such a function in a scope awaits a promise that is younger than `marker`. */
  (operation: "hasOwnWaitSince", marker: object, scope: Scope | undefined): boolean;
  /** Sets `changedAt` if a try of `body` shares data with other code that one of them has changed since it began. */
  (operation: "checkChanges", current: object, body: unknown): void;
  /** Returns whether a timer that a package has set in a scope is pending. */
  (operation: "hasPackageTimer", scope: Scope): boolean;
  /** Keeps the literals and the changes of libraries in a try. If there are any, sets `changedAt`, and for the latter `libraryChangeAt`. */
  (operation: "closeUndoLog", current: object): void;
  /** Undoes them instead, and returns whether a library had made any. */
  (operation: "applyUndoLog", current: object): boolean;
  /** Returns whether an error of the running async call is certain to reject a promise, or else the result of the run. */
  (operation: "isUncaught", until: unknown): boolean;
  /** Returns whether the running method or child was called with the option `hasUndos`, or by one that was. */
  (operation: "callerHasUndos"): boolean;
  /** Deletes the actor if the running method succeeds. Throws in a workflow and in a constructor. */
  (operation: "deleteSelf"): void;
  /** Returns the record in the running method's dead letter, `null` without one, and `undefined` if it cannot become one. */
  (operation: "earlierProgress"): unknown;
  /** Returns the bytes that a value takes in a message, or infinity if it would not stay intact. */
  (operation: "sizeOf", value: unknown): number;
  (operation: "backOff", failure: Error, step: Promise<unknown> | undefined, body: unknown): Promise<unknown>;
  /** Says that a step which has backed off has ended. */
  (operation: "endRetries"): void;

  /** Withdraws a request. Its call then ends with a reply that was on its way, or with an error that tells whether it was sent. */
  (operation: "recall", call: Promise<unknown>): void;
  /** If a timer of this try has begun the turn, discards the turn, and repeats it after `runtime.timedOut(current, details)`. */
  (operation: "withdrawTimeout", current: object, details: string): void;
  /** If a failed attempt has begun the turn, discards the turn, and repeats it after `runtime.replyWithdrawn(call, details)`. */
  (operation: "withdrawReply", details: string): void;
  /** Returns the call whose reply has begun this turn. */
  (operation: "repliedCall"): Promise<unknown> | undefined;
  /** Returns when the next sleep of a running method, or one that has outlived its step, ends. */
  (operation: "nextWake"): number | undefined;
  /** Returns when the next timer of a package is due. An interval counts until one period after the end of `run`. */
  (operation: "nextPackageTimer", end: number): number | undefined;
  /** Returns the location of code that waits for a promise, if it may have an effect. */
  (operation: "waitingCode", promise: Promise<unknown> | undefined): string | undefined;
  /** Does the same for the timers and timed waits outside methods. */
  (operation: "codeAfterTimers"): string | undefined;
  /** Returns whether the result of a promise reaches `root`, or the run if there is none, or has lost a race against a timer. */
  (operation: "fateOf", promise: Promise<unknown>, root: unknown): "awaited" | "timed out" | "unknown";
  /** Also reports whether it has lost any other race. */
  (operation: "fateOf", promise: Promise<unknown>, root: unknown, anyRace: true): "awaited" | "timed out" | "lost" | "unknown";
  /** Returns whether a timer has caused this turn. */
  (operation: "isTimerTurn"): boolean;
  /** Returns the time of this turn, or of its first part if it has been divided. */
  (operation: "turnBegan"): number;

  /** Lists an unresolved side effect. One with a key stays until `resolveReport`. */
  (operation: "report", kind: "open-call" | "not-undone" | "ambiguous" | "cut-off", at: string, detail: string, key?: string): void;
  (operation: "resolveReport", key: string): void;
  /** Lists a host among the problems, and prints the warning. */
  (operation: "noteUndeclaredHost", host: string, warning: string): void;
  /** Returns whether both are objects, and the first was created earlier. */
  (operation: "isOlder", first: unknown, second: unknown): boolean;
  (operation: "hash", first: unknown, second: unknown, third?: unknown): number;
  /** Returns the idempotency key that a receiver sees for the name of a key. */
  (operation: "keyText", key: string): string;

  /** Creates a table. `vm/src/tables/operations.rs` implements the operations on tables, also for getters and migrations. */
  (operation: "table.create", prototype: object, layout: string, migrate: unknown, revert: unknown): object;
  /** Returns the number of rows, or a number that changes with every write. */
  (operation: "table.size" | "table.digest", table: object): number;
  (operation: "table.has" | "table.delete", table: object, key: unknown): boolean;
  /** Returns a row, frozen or as a mutable copy. */
  (operation: "table.get" | "table.copy", table: object, key: unknown): object | undefined;
  /** Returns whether the row under a key equals this one. */
  (operation: "table.holds", table: object, key: unknown, row: unknown): boolean;
  (operation: "table.set", table: object, key: unknown, row: unknown): void;
  (operation: "table.clear", table: object): void;
  /** Throws. It runs while a message is copied, when other operations are not available. */
  (operation: "table.toJSON", table: object): never;
  (operation: "table.range", table: object, index: string | undefined, options: object): unknown[];
  /** Returns some keys after the given one, each followed by its row. Only an empty result marks the end. */
  (operation: "table.page", table: object, after: unknown, limit: number): unknown[];

  /** Converts a duration to milliseconds. `role` names it in an error. */
  (operation: "duration", role: string, value: unknown): number;
  /** Returns the first time after `after` that a cron expression matches. */
  (operation: "nextTime", expression: string, after: number): number | undefined;
  (operation: "address", which: "self" | "outbox" | "results"): Address;
  /** Returns the identity of the user who has called the running method, as JSON. */
  (operation: "user"): string | undefined;
  /** Returns the name and the parameters of a method, as a call carries them. */
  (operation: "signature", name: string): string | undefined;
  /** Returns `undefined` if the method has a rest parameter. */
  (operation: "parameterCount", name: string): number | undefined;
  (operation: "formerMethods", name: string): string;
  (operation: "isHandler", name: string): boolean;
  /** Returns false for a worker of another program. */
  (operation: "isGetter", worker: unknown, name: string): boolean;
  /** Returns the state of that name. If the run has none, `initial` becomes it, and inherits from the previous run. */
  <State extends object>(operation: "namedState", options: { as: string }, initial?: State): State | undefined;
  /** Copies a value as between workers. Returns `undefined` if it would not stay intact. */
  <Value>(operation: "copy", value: Value): [Value] | undefined;
  (operation: "copyAsJson", value: unknown): unknown;

  /** Returns who has made the text from random digits of this turn, or from a recent UUID. */
  (operation: "drawerOf", text: string): "package" | "script" | undefined;
}

interface Natives {
  scheduler: Scheduler;
  /** Returns the task of the innermost scope that has one. */
  currentTask(): unknown;
}

/** The functions that the scheduler calls. */
interface Runtime {
  run: unknown;
  handle: unknown;
  handleAgain: unknown;
  restarted: unknown;
  resumed: unknown;
  revived: unknown;
  draw: unknown;
  drawInMethod: unknown;
  stuck: unknown;
  timedOut: unknown;
  replyWithdrawn: unknown;
  /** The VM writes to these records. */
  marks: object;
  outside: { hasDrawn: boolean; uuids: string };
  stopFinishing: unknown;
  /** While this is true, the scheduler does not end a run whose `run` has ended. */
  isFinishing?: boolean;
  /** The VM sets this to true whenever a timer wins a race. */
  hasTimerWon: boolean;
  /** The compiler sets this from the manifest. */
  hosts?: import("./records.ts").Hosts;
  /** Compiled code calls this one. */
  beforeCleanup: unknown;
}
