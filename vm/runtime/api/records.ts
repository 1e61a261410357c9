// The records of runs, steps and requests. They are plain objects in the instance's heap, and so are durable.
//
// Each higher layer adds the fields that only it uses, so that no import points upwards.

/** The work of one run or message. */
export interface Frame {
  /** How often the message was handled and undone before. */
  generation: number;
  /** Whether it has sent a write, or a request that an operator must make possible. */
  hasRequests: boolean;
  /** The number of writes that it has sent. */
  writes?: number;
  /** How many of those were attempts of requests outside steps that were refused. */
  refusedWrites?: number;
  /** Whether a request has failed for a reason that an operator must remove, such as a wrong secret. */
  isRejected?: boolean;
  /** Its open sagas. */
  sagas?: Set<Saga>;
  /** The result of its method, if that has waited. */
  work?: unknown;
  /** The latest thrown values that cannot carry their kind themselves. */
  thrown?: [value: unknown, kind: ErrorKind][];
}

/** A context in which the uses of each step name are counted: a frame, a try of a step, or an item of `forEach`. */
export interface Names {
  /** The prefix of the ids of its steps. */
  id: string;
  /** The number of executions of each name. */
  counts?: Map<string, number>;
  /** The same for the latest requests outside steps. `epoch` tells how often it was cleared. */
  requests?: Map<string, number>;
  epoch?: number;
  /** Whether it is an item of `forEach`, and the result of that item. */
  batch?: unknown;
  work?: unknown;
}

/** The surroundings of running code. The scheduler carries it across waits. */
export interface Task {
  frame: Frame;
  names: Names;
  step?: Step;
  /** The try of that step. It is abandoned once it has failed or was cancelled. */
  attempt?: { isAbandoned: boolean; changedAt?: string | null };
  saga?: Saga;
  /** The task in which the step was called. */
  outer?: Task;
}

export interface Saga {
  scope: Scope;
  hasUndos: boolean;
  /** Its steps that have undos. A stored program has not listed them. */
  steps?: Step[];
  /** The result of its function. */
  work?: unknown;
  hasEnded: boolean;
  outer?: Saga;
  /** The outermost saga around it, which decides whether its steps stay done. */
  outermost?: Saga;
  /** The ids of the keyed steps that it may still undo. */
  claims?: string[];
  /** The saga that has a key which this one needs. */
  awaited?: Saga;
  end?: PromiseWithResolvers<void>;
}

export type ErrorKind = "transient" | "refusal" | "bug";

export interface RetryPolicy {
  attempts: number;
  backoff: number;
  most: number;
  /** Whether the author has chosen the number of attempts. */
  isLimited?: boolean;
}

/** The manifest's `hosts`. */
export type Hosts = Record<string, { idempotent: boolean; keyLifetime?: string } | undefined>;

/** The validated options of a step. Durations are in milliseconds. */
export interface StepOptions {
  key?: string;
  repeat?: boolean;
  rerun?: boolean;
  classify?: (error: unknown) => unknown;
  undo?: (result: unknown) => unknown;
  retry?: RetryPolicy;
  timeout?: number;
  otherwise?: (error: unknown) => unknown;
  idempotent?: boolean;
  keyLifetime?: number;
  retention?: number;
  formerly?: string;
}

export interface Step {
  /** Empty for a request outside steps. */
  name: string;
  /** The label of a method, if this record only represents that method in a request for an operator's decision. */
  method?: string;
  id: string;
  /** The number of times that its keys were renewed. */
  generation: number;
  body: () => unknown;
  options: StepOptions;
  /** The task in which it was last called. */
  caller: Task;
  /** A step is `interrupted` if it has ended without a result or a refusal. It can then continue with another try. */
  state: "new" | "running" | "completed" | "refused" | "interrupted";
  /** The result or the refusal. */
  value?: unknown;
  /** The result of `otherwise`. */
  fallback?: [unknown];
  /** Whether it has completed although all its writes were refused. */
  hasNoEffect?: boolean;
  isUndo?: boolean;
  /** Whether a saga needs its end, so that nothing can handle a failure. */
  mustFinish?: boolean;
  /** The scope around a step with an undo, which is a shield while the step may have acted. */
  whole?: Scope;
  /** Its execution, if that has outlasted a cancellation. */
  work?: Promise<unknown>;
  /** The saga that has its undo. */
  saga?: Saga;
  /** When an earlier execution of a keyed step began whose writes were not all stored. */
  doubtSince?: number;
  /** Whether an undo is running that makes it forget its result. */
  isUndoing?: boolean;
  /** Whether a keyed step has stopped storing its journal at each write. */
  hasLongLog?: boolean;
  hasBackedOff?: boolean;
  /** The script's function, if `body` only wraps it. Errors name its line. */
  source?: unknown;
  promise?: Promise<unknown>;
  scope?: Scope;
  shield?: Scope;
}

export type Message = Record<string, unknown>;

export interface CallOptions {
  timeout?: unknown;
  priority?: unknown;
  /** Whether the script does not wait, so that the request must be sent before the function returns. */
  isOneWay?: boolean;
  progress?: (report: unknown) => void;
}

/** A request that the script is about to make. */
export interface Outgoing {
  type: "http" | "service" | "worker";
  /** Its target and method. */
  kind: string;
  /** Its contents without headers. A long text lacks its middle. It can be empty before `withText`. */
  text: string;
  isRead: boolean;
  message: unknown;
  options: CallOptions;
  /** The name of its idempotency header, and the value if a package has generated that. */
  keyHeader?: string;
  libraryKey?: string;
  send(message: unknown, options: object): Promise<unknown>;
}

/** How the latest attempt of a request has ended. */
export interface Outcome {
  value: unknown;
  isThrown: boolean;
  /** Not set after a success. */
  failure?: ErrorKind;
  status?: number;
  retryAfter?: number;
  /** Whether an operator has given it. */
  isDecided?: boolean;
}
