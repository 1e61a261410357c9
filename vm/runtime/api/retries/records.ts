// The records of running steps and their requests. They are plain objects in the instance's heap, and so are durable.

import type { Outgoing, Step } from "../records.ts";
import type { LoggedWrite } from "../stored.ts";
import type { State } from "./states.ts";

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
  /** Whether a match between equal writes has been reported. */
  hasEqualWrites?: boolean;
  /** The writes that a stored program has made in this step, and that no try has reached since. */
  loggedWrites?: LoggedWrite[];
  /** The UUIDs that it has generated, in order. */
  loggedUuids?: (string | undefined)[];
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
  /** Its position in the journal's `loggedUuids`. */
  uuidCount?: number;
  /** The requests for which the function waits. */
  waiting: Request[];
  /** The request that has ended last, and when. */
  last?: Request;
  lastAt?: number;
  /** A failure outside it that has preceded its start, and so cannot explain its errors. */
  earlierFailure?: Request;
  /** The requests whose definite answers the function has missed, and which it may retry by itself. */
  missed?: Request[];
  /** Those of them after whose failure it has made no other request. */
  unhandled?: Request[];
  /** Those that it has retried. */
  retried?: Request[];
  /** The writes that a cancellation has cut off. */
  cancelled?: Request[];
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
  /** The number of values that it has drawn from each source. */
  counts?: Map<string, number>;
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
  /** The message, for as long as it may be resent. Then only `identity` and the start of `text` remain. */
  outgoing?: Outgoing;
  identity?: Identity;
  hadCredentials?: string[];
  text?: string;
  /** The value of the idempotency header with which it was first sent. */
  firstKey?: unknown;
  sends: number;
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
  /** Whether its try has ended just after it began. */
  isWithdrawn?: boolean;
  /** Whether the script has aborted it for another reason than a timeout of its step. */
  isAborted?: boolean;
  /** Whether its answer has arrived after it had lost a race. The script may still have awaited it later. */
  isUnseen?: boolean;
  /** Whether the function has made another write after it had failed. */
  isPassedOver?: boolean;
  /** Whether it only fetches an access token, and so counts as no effect. */
  isForToken?: boolean;
  /** Whether its answer has held credentials that were rejected later. */
  isIssuer?: boolean;
  /** Whether its next attempt has new credentials. */
  isRenewed?: boolean;
  isReported?: boolean;
}

/** The code that waits for a request. */
export interface Listener extends PromiseWithResolvers<unknown> {
  /** Not set outside steps. */
  current: Try | undefined;
  /** The try that has started this code, if its step has ended. The timers of this code still follow its clock. */
  outlived?: Try;
  outgoing: Outgoing;
  request?: Request;
  isDetached?: boolean;
  /** If its write may be stray, how often a step had given up before that began. */
  earlierOrphanings?: number;
  /** The backoff after a timeout, which begins while the attempt is still open. */
  pause?: Promise<void>;
  /** Ends its backoff. */
  wake?: () => void;
}
