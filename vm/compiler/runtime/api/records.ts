// The records of runs, steps and requests. They are plain objects in the instance's heap, and so are durable.

/** The work of one run or message. */
export interface Frame {
  /** How often the message was handled and undone before. */
  generation: number;
  hasRequests: boolean;
  /** The writes outside steps that the script has aborted. An equal write continues one of them. */
  aborted?: Step[];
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
  /** Whether a keyed step has stopped storing its log at each write. */
  hasLongLog?: boolean;
  hasBackedOff?: boolean;
  /** The script's function, if `body` only wraps it. Errors name its line. */
  source?: unknown;
  promise?: Promise<unknown>;
  scope?: Scope;
  shield?: Scope;
  log?: Log;
}

/** What the tries of an unfinished step have done. */
export interface Log {
  startedAt: number;
  /** The prefix of its keys and of the ids of its inner steps. */
  id: string;
  /** The number of the current try. */
  tries: number;
  /** The number of resumes at the start of the current try. */
  resumes: number;
  /** In the order in which they were first sent. */
  requests: Request[];
  /** The number of `requests` up to the last write or inner step. A retry discards the reads after it. */
  kept: number;
  /** The position after the latest of `requests` that this try has repeated. */
  cursor: number;
  /** The request of this try that has ended last. */
  last?: Request;
  /** The requests of earlier tries that this one has not repeated, by their text. */
  earlier?: Map<string, Request[]>;
  /** The writes of this try that are unsettled. */
  unsettled?: Request[];
  /** The number of writes of each kind. */
  counts?: Map<string, number>;
  reads: number;
  readBytes: number;
  steps?: Map<string, Step>;
  /** The UUIDs that the tries have generated, the number in this try, and the number before the last inner step. */
  uuids?: { all: string[]; count: number; kept: number };
}

export type Message = Record<string, unknown>;

export interface CallOptions {
  timeout?: unknown;
  priority?: unknown;
  progress?: (report: unknown) => void;
}

/** A request that the script is about to make. */
export interface Outgoing {
  type: "http" | "service" | "worker";
  /** Its target and method. */
  kind: string;
  /** Its contents, by which a retry is recognised. */
  text: string;
  isRead: boolean;
  message: unknown;
  options: CallOptions;
  /** The name of its idempotency header, and the value if a package has generated that. */
  keyHeader?: string;
  libraryKey?: string;
  send(message: unknown, options: object): Promise<unknown>;
}

/** The code that waits for a request. */
export interface Listener extends PromiseWithResolvers<unknown> {
  progress?: (report: unknown) => void;
  /** Another promise that stands for the call, so that it can be aborted. */
  alias?: Promise<unknown>;
}

export interface Request extends Pick<Outgoing, "type" | "kind" | "text" | "isRead" | "keyHeader" | "libraryKey"> {
  key: string;
  position: number;
  /** `unsent` if it is known to have had no effect, but no answer either. */
  state: "open" | "answered" | "unsent" | "unknown";
  /** The first and the last try that have made it. */
  firstTry: number;
  usedIn: number;
  /** How often it has been sent to a service or an HTTP server. */
  sends?: number;
  /** The first message, for as long as it may be resent. */
  first?: unknown;
  /** When it was first sent without a definite answer. */
  doubtSince?: number;
  /** Why only an operator can have it sent again. */
  obstacle?: string;
  /** The write of an earlier try from which it differs, until an operator has decided about it. */
  differsFrom?: Request;
  /** Whether the workflow had failed on its refusal, and an operator has resumed it. */
  isRevived?: boolean;
  /** Whether an operator has had it resent, although the receiver may still be working on it. */
  isReleased?: boolean;
  /** The credential in its `Authorization` header. */
  token?: string;
  /** Whether the node must not send it a second time on its own. */
  isSentOnce?: boolean;
  isReported?: boolean;
  call?: Promise<unknown>;
  listener?: Listener;
  /** The parts of a streamed response. They are dropped if they grow too large. */
  parts?: { all: unknown[] | undefined; bytes: number };
  outcome?: Outcome;
}

/** How the latest attempt of a request has ended. */
export interface Outcome {
  value: unknown;
  isThrown: boolean;
  /** Not set after a success. */
  failure?: ErrorKind;
  status?: number;
  retryAfter?: number;
}
