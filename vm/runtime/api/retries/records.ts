// The records of running steps and their requests. They are plain objects in the instance's heap, and so are durable.

import type { Decision } from "../operator.ts";
import type { Outcome, Outgoing, Step } from "../records.ts";
import type { Parts } from "./parts.ts";

declare module "../records.ts" {
  interface Frame {
    /** The writes outside steps whose answers the script has not received. */
    unanswered?: Request[];
    /** The keys that packages have generated for the latest of those writes that were cancelled. */
    cancelledKeys?: Set<string>;
  }

  interface Step {
    /** Set in a method that may become a dead letter. */
    writes?: StepWrites;
    /** The journal of its tries. */
    journal?: Journal;
    /** The values that the enclosing step drew before it, and the last try of that step which has called it. */
    draws?: Draws;
    usedIn?: number;
  }

  interface Outgoing {
    /** Set once it has been compared. */
    identity?: Identity;
  }
}

/** What the tries of an unfinished step have done. */
export interface Journal {
  /** The prefix of its keys and of the ids of its inner steps. */
  id: string;
  startedAt: number;
  /** The number of the current try. */
  tries: number;
  /** The failed tries and timeouts since its start or the last resume. */
  failures: number;
  requests: Request[];
  steps?: Map<string, Step>;
  /** Counts requests, answers and inner steps, to give them an order. */
  events: number;
  /** The position of the last write or inner step. A later try repeats the reads after it. */
  lastWrite: number;
  /** The number of writes of each kind. */
  counts?: Map<string, number>;
  reads: number;
  readBytes: number;
  /** The digests of the credentials that a receiver has rejected, which may therefore change, each with its login if that is known. */
  rejected?: Map<string, string>;
  /** Whether the function has run again for new credentials, and has neither been delayed nor made progress since. */
  isRenewed?: boolean;
  /** The choices of fresh values that remain if the current one changes a write. */
  renewals?: Freshness[];
  /** The write at which the runtime has ended a try without sending it, until the function makes one of its kind again. */
  withheld?: { kind: string; quote: string };
  /** The try whose task in a shared queue the end of another step has cancelled, and the keys of the requests that it had finished. */
  cancelledTask?: { tryNumber: number; finished: Set<string> };
  /** How often a step had given up before this execution began. See `sharing.ts`. */
  earlierOrphanings?: number;
  /** The reads whose answers an earlier try has missed, and that no later one has repeated: their quotes by their contents. */
  missedReads?: Map<string, string>;
  /** Whether its function has got a time or a random value, which any later write may contain. */
  hasOwnDraws?: boolean;
  /** The request of a completed inner step whose answer the function may have examined last. */
  innerAnswer?: Request;
  /** Whether a match between equal writes has been reported. */
  hasEqualWrites?: boolean;
  /** The location at which its latest try changed older data, until the author or an operator allows a repetition. */
  changedAt?: string;
}

/** The changes that the script's own code has made in a step. `vm/src/tasks/turn/changes.rs` fills it. */
export interface StepWrites {
  /** Whether it has changed data that is older than its method, and whether that was more than the assignment of a named field. */
  hasChangedState?: true;
  hasChangedObjects?: true;
  /** Whether it has changed an object that its method has made or was given. */
  hasChangedLocals?: true;
  /** The location of its first change to older data that must not be repeated, and whether its last request is a write. */
  change?: { at: string; precedesWrite: boolean };
  /** The location of the first change that a library has made and kept. */
  libraryChangeAt?: string;
  /** The properties that it has assigned, and for each whether it has computed the value from the earlier one. */
  keys: Record<string, boolean>;
}

/** One run of a step's function. `vm/src/tasks/turn/tries.rs` uses its clock, the facts about its timers, and `drawsLeft`. */
export interface Try {
  step: Step;
  journal: Journal;
  number: number;
  /** The number of resumes at its start. */
  resumes: number;
  scope?: Scope;
  /** The result of the function. */
  work?: unknown;
  isAbandoned: boolean;
  /** See `overtaking.ts`. A try of an earlier release has none. */
  mark?: object;
  /** The location of its first change to older data. While this is `null`, `vm/src/tasks/turn/changes.rs` watches for one. */
  changedAt?: string | null;
  /** Set by the VM while it can undo its literals and the changes of libraries. */
  hasUndoLog?: boolean;
  /** Set by the VM while it can undo a change that a library has made. */
  originals?: unknown;
  /** Set by the VM: the location of the first literal that it has assigned after an answer. */
  lateLiteralAt?: string;
  /** Whether its end has cancelled the timer of a package, and the package may not know. */
  hasLostTimer?: boolean;
  /** The location of the first change by a library that the VM cannot undo. */
  libraryChangeAt?: string;
  /** Whether the previous try's were undone. */
  followsUndo?: boolean;
  /** Whether new credentials may depend on them: on a refresh token that it has replaced, or on a rejected token that it has dropped. */
  needsLibraryChanges?: boolean;
  writes?: StepWrites;
  /** Ends the wait for the function. */
  end?: (ending: Ending) => void;
  /** The time for which its clock has stood still, or will have at `heldUntil`. */
  held: number;
  heldUntil: number;
  /** When one of its timers has last fired, and the length of that timer. */
  timerFiredAt?: number;
  timerDelay?: number;
  intervalFiredAt?: number;
  /** The values that it has drawn since its last request or inner step, and the room for more. */
  drawn?: Draws;
  drawsLeft: number;
  /** The requests for which the function waits. */
  waiting: Request[];
  /** The request that has ended last, and when. */
  last?: Request;
  lastAt?: number;
  /** A failure outside it that has preceded its start, and so cannot explain its errors. */
  earlierFailure?: Request;
  /** The requests for which it has stopped waiting without a definite answer, even if it has retried them since. */
  givenUp?: Request[] | null;
  /** Those of its missed requests after whose failure it has made no other request. */
  unhandled?: Request[];
  /** Set from the second try on. */
  replay?: Replay;
}

export type Ending =
  | { by: "return"; value: unknown }
  | { by: "throw"; error: unknown }
  /** The runtime has ended the try. `restart` needs no backoff, and counts as no failure. `stuck` needs an operator. */
  | { by: "failure" | "restart" | "stuck"; error: Error };

/** The progress of a try through what the earlier ones have recorded. */
export interface Replay {
  /** The requests that it has not repeated, by their contents. */
  earlier: Map<string, Request[]>;
  /** Those of them that are writes which may matter to their receivers, in order. */
  expected: Set<Request>;
  /** The position of the latest repeated write of each kind. */
  reached: Map<string, number>;
  /** Whether it has got an answer that the earlier tries lacked. */
  hasNewAnswer: boolean;
  /** The recorded answers that wait for their turn, the next one last. */
  queue: { position: number; resolve: () => void }[];
  /** The requests and inner steps whose draws it has not used up, the next one last. */
  drawers: Drawer[];
  /** The next index of each source in their draws. */
  cursors: Map<Drawer, Record<string, number>>;
  /** The values from which it has repeated requests and inner steps. */
  redrawn: Map<Drawer, Draws | undefined>;
  /** Those from which it has taken a value since it last repeated a write. */
  lenders: Set<Drawer>;
  /** The clock reading that it has repeated last, and the real time of that. */
  clock?: { value: unknown; at: number };
}

export type Drawer = Request | Step;

/** Which of the recorded values a try replaces with fresh ones. */
export type Freshness = "all" | "packages" | "clocks" | "last" | "first" | "none";

/** The clock readings and random values that precede a request or an inner step. */
export interface Draws {
  position: number;
  /** The kind of each value, followed by `@` and a hash if a package has drawn it. */
  sources: string[];
  values: unknown[];
  /** Whether the try had changed no older data when it used them, and so had not stored them. */
  precedesChanges?: boolean;
  fresh?: Freshness;
  /** Whether the function leaves out the code that drew them. */
  isSkipped?: boolean;
}

/** Digests by which an equal request is recognised. */
export interface Identity {
  contents: string;
  credentials: string;
  /** Whether it has a date, nonce or signature in a header, which the digests leave out. */
  isSigned: boolean;
}

export interface Request extends Pick<Outgoing, "type" | "kind" | "isRead" | "libraryKey"> {
  step: Step;
  /** The name of its idempotency key. Each renewal appends a null character. */
  key: string;
  position: number;
  state: State;
  /** Not set before its first wait. Read it with `waitOf`. */
  wait?: Wait;
  /** The message, for as long as it may be resent. Then only `identity` and the start of `text` remain. */
  outgoing?: Outgoing;
  identity?: Identity;
  hadCredentials?: string[];
  text?: string;
  /** The value of the idempotency header with which it was first sent. */
  firstKey?: unknown;
  sends: number;
  /** Whether a part of a response has reached the script. */
  isStreamed?: boolean;
  /** How often its service has begun to stream. */
  streams?: number;
  /** Its failed attempts since the last resume or try. */
  failures: number;
  /** The last try that has made it. */
  usedIn: number;
  draws?: Draws;
  listener?: Listener;
  /** The position of its answer. */
  answeredAt?: number;
  /** Whether a later try may leave it out, because it has followed a failed write, or the script or an operator has given it up. */
  isOptional?: boolean;
  /** Whether the function has made another write after it had failed. */
  isPassedOver?: boolean;
  /** Whether it only fetches an access token, and so counts as no effect. */
  isForToken?: boolean;
  /** Whether its answer has held credentials that were rejected later. */
  isIssuer?: boolean;
  /** Whether its next attempt has new credentials. */
  isRenewed?: boolean;
  isReported?: boolean;
  /** The hash of a write's contents. */
  hash?: number;
  /** The hash of its contents without anything that looks like an id, if a package may have supplied one. */
  shape?: number;
  /** The hash of its step's name and its route, if it has followed a time or a random value outside steps. */
  drawnPlace?: number;
  /** Whether it may be resent although its receiver may ignore keys: a package repeated it, or the last attempt was rejected unprocessed. */
  hasConsent?: boolean;
  /** The status with which the receiver has last said that it had not begun the work, or has asked for a retry. */
  trustedStatus?: number;
  /** Whether an attempt that may have arrived has ended without any answer. */
  wasUnanswered?: boolean;
  /** Set between the resume of a run that had stopped at its answer, and the next delivery of that answer. */
  resume?: { decision: Decision | undefined };
  /** Whether it is resent because the run has been resumed after its refusal. */
  isResumed?: boolean;
  /** The reason that the function could not handle its failure in a discarded turn. Without a reason, the resends continue. */
  withdrawal?: string;
}

/** The known effect of a request. `states.ts` has the transitions. */
export type State = Unsent | Open | Unknown | Answered;

/** No attempt has had an effect. */
export interface Unsent {
  is: "unsent";
  /** The outcome of the last attempt, if there was one. */
  outcome?: Outcome;
  /** Whether this state rests only on an operator's decision. The receiver may then still be processing an attempt. */
  isDecided?: boolean;
}

/** An attempt is queued or in flight. */
export interface Open {
  is: "open";
  call: Promise<unknown>;
  /** Resolves after the transition that the end of the call causes. */
  end: Promise<void>;
  startedAt: number;
  /** The number of resumes at its start. */
  resumes: number;
  before: Unsent | Unknown;
  /** The timeouts that it has outlasted. */
  timeouts?: number;
  isRecalled?: boolean;
  parts?: Parts;
}

/** An attempt may have had an effect. */
export interface Unknown {
  is: "unknown";
  /** The time at which that attempt was sent, and so the start of the receiver's retention of the key. */
  since: number;
  outcome?: Outcome;
  /** The reason that a resend cannot settle it. */
  obstacle?: string;
  /** Whether each attempt was rejected unprocessed, as with the receiver's own status 503. */
  isTurnedAway?: boolean;
}

/** It has succeeded, or was refused. */
interface Answered {
  is: "answered";
  since: number;
  outcome: Outcome;
  parts?: Parts;
  /** Whether it is a resent `DELETE` that has found nothing to delete. */
  isGone?: boolean;
}

/**
 * The state of the script's latest wait for a request. `listeners.ts` has the transitions.
 *
 * The script has *missed* the answer if it received a `failure`, `aborted` the request for a reason other than a timeout of its
 * step, or if the answer was `unseen` because it arrived after a race was lost. It may then retry the request by itself. A request is
 * `withdrawn` if its wait has ended in the turn in which it began.
 */
export type Wait =
  | { is: "awaited" | "delivered" | "cancelled" | "withdrawn" }
  | { is: "missed"; reason: "failure" | "aborted" | "unseen" | "withdrawn" };

/** The code that waits for a request. */
export interface Listener extends PromiseWithResolvers<unknown> {
  /** Not set outside steps. */
  current: Try | undefined;
  /** The try that has started this code, if its step has ended. The timers of this code still follow its clock. */
  outlived?: Try;
  outgoing: Outgoing;
  request?: Request;
  isDetached?: boolean;
  /** Whether the script's own code has made the request. Only set if that may repeat another. */
  isFromOwnCode?: boolean;
  /** If its write may be stray, how often a step had given up before that began. */
  earlierOrphanings?: number;
  /** The backoff after a timeout, which begins while the attempt is still open. */
  pause?: Promise<void>;
  /** Ends its backoff. */
  wake?: () => void;
}
