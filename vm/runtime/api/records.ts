// The records of runs, steps and requests. They are plain objects in the instance's heap, and so are durable.

import type { Changes, Surroundings } from "./progress/changes.ts";
import type { MethodProgress } from "./progress/record.ts";
import type { Retry } from "./progress/retries.ts";
import type { WorkerCall } from "./races.ts";
import type { Draws, Identity, Journal, Request } from "./retries/records.ts";
import type { StoredJournal } from "./retries/storage.ts";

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
  /** The writes outside steps whose answers the script has not got. */
  unanswered?: Request[];
  /** The keys that packages have generated for the latest of those writes that were cancelled. */
  cancelledKeys?: Set<string>;
  /** Set for as long as a retry loop might repeat that call. */
  workerCall?: WorkerCall;
  /** What it has done, or `null` if it cannot become a dead letter. */
  progress?: MethodProgress | null;
  /** The latest thrown values that cannot carry their kind themselves. */
  thrown?: [value: unknown, kind: ErrorKind][];
}

/** A place in which each step name can be used once: a frame, a try of a step, or an item of `forEach`. */
export interface Names {
  /** The prefix of the ids of its steps. */
  id: string;
  /** The number of executions of each name. */
  counts?: Map<string, number>;
  /** The same for the latest requests outside steps. `epoch` tells how often it was cleared. */
  requests?: Map<string, number>;
  epoch?: number;
  /** The names of the steps that have begun at one time, until one of them ends. */
  together?: string;
  togetherAt?: number;
  /** The number of executions of each name that have ended without a write. */
  readOnly?: Map<string, number>;
  /** The `forEach` of which this is an item, with the names that it has taken in the enclosing place. */
  batch?: { outer: Names; taken: Set<string> };
}

/** The surroundings of running code. The scheduler carries it across waits. */
export interface Task {
  frame: Frame;
  names: Names;
  step?: Step;
  /** The try of that step. It is abandoned once it has failed or was cancelled. */
  attempt?: { isAbandoned: boolean };
  saga?: Saga;
  /** The task in which the step was called. */
  outer?: Task;
}

export interface Saga {
  scope: Scope;
  hasUndos: boolean;
  hasEnded: boolean;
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
}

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
  /** The saga that has its undo. */
  saga?: Saga;
  /** When an earlier execution of a keyed step began whose writes were not all stored. */
  doubtSince?: number;
  /** Whether an undo is running that makes it forget its result. */
  isUndoing?: boolean;
  /** Whether a keyed step has stopped storing its journal at each write. */
  hasLongLog?: boolean;
  hasBackedOff?: boolean;
  /** In a method without a caller: what it may change, as it was at its start, and whether it has fetched an access token. */
  before?: Surroundings;
  hasToken?: boolean;
  /** Set while it runs again although it had completed before its method failed. `vm/src/tasks/turn/methods/fields.rs` reads it. */
  repetition?: { retry: Retry; changes: Changes | undefined; resumes: number };
  /** The script's function, if `body` only wraps it. Errors name its line. */
  source?: unknown;
  promise?: Promise<unknown>;
  scope?: Scope;
  shield?: Scope;
  /** As in `Names`, for its inner steps in all tries. */
  readOnly?: Map<string, number>;
  /** What its tries have done. */
  journal?: Journal;
  /** The journal that an earlier execution has left, until this one begins. */
  storedJournal?: StoredJournal;
  /** The values that the enclosing step drew before it, and the last try of that step which has called it. */
  draws?: Draws;
  usedIn?: number;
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
  /** Set once it has been compared. */
  identity?: Identity;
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
