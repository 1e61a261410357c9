// The records of steps that retry by running their function again. Stored runs and keyed steps hold them.

import type { Message, Outcome, Outgoing, Step } from "../records.ts";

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
  /** The headers of a write, and the digest of one whose `text` is incomplete. They only serve to report a guess. */
  headers?: Message;
  digest?: string;
  isGuessed?: boolean;
  /** When it was first sent, if the refusal that it has got since may only mean that this attempt has succeeded. */
  unprovenSince?: number;
  /** Resolves when the node has reported whether an aborted attempt was sent. */
  receipt?: Promise<void>;
  call?: Promise<unknown>;
  listener?: Listener;
  /** The parts of a streamed response. They are dropped if they grow too large. */
  parts?: { all: unknown[] | undefined; bytes: number };
  outcome?: Outcome;
}
