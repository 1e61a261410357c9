// The progress records of a method without a caller, and of the retry of its dead letter.

import type { StepWrites } from "../retries/records.ts";
import type { Progress } from "../retries/storage.ts";

declare module "../records.ts" {
  interface Frame {
    /** Its progress, or `null` if it cannot become a dead letter. */
    progress?: MethodProgress | null;
  }

  interface Task {
    /** Set outside the steps of a retry. `vm/src/tasks/turn/methods/originals.rs` reads it. */
    retry?: Retry;
  }

  interface Step {
    /** In a method without a caller: the initial values of the data that it may assign, and whether it has fetched an access token. */
    before?: Surroundings;
    hasToken?: boolean;
    /** Whether its function has run again with another result, so that `value` is that of its first execution. */
    hasFirstResult?: boolean;
    /** Set while it runs again although it had completed before its method failed. `vm/src/tasks/turn/methods/fields.rs` reads it. */
    repetition?: { retry: Retry; changes: Changes | undefined; firstResult?: [unknown]; resumes: number; isPartial?: true };
    /** Whether an earlier execution has completed it, and so has run the code after it. */
    wasCompleted?: boolean;
    /** Set if it had failed at a write. It is then repeated up to that write. */
    partialRetry?: Retry;
  }
}

interface Outcome {
  /** Set if the work is skipped. */
  result?: [unknown];
  /** The result of a step that runs again, on fields that it has changed since. */
  firstResult?: [unknown];
  changes?: Changes;
}

/** A step, or a write outside steps. */
export interface Entry {
  label: string;
  state: "open" | "completed" | "failed" | "undone";
  /** Whether it may have had an effect that still holds. */
  hasEffect: boolean;
  /** The positions of its start and its end among those of all entries. */
  start: number;
  end: number;
  /** The time of its first start. */
  since: number;
  /** The number of times that its keys were renewed. */
  generation?: number;
  /** The contents of a write outside steps, or their digest. */
  contents?: string;
  /** Its result, or the data that a step needs to run again, and the changes that a step has made. */
  data?: Progress & Outcome;
  bytes: number;
  /** Whether the method has failed with its error. */
  isCause?: boolean;
  /** Its final state in the previous execution, if the method continued past it. */
  earlierState?: Entry["state"];
  /** Its change, if it is a step without an effect. */
  change?: StepWrites["change"];
  /** Whether a library has kept a change from some execution of it. */
  hasLibraryChange?: boolean;
  /** Whether it is a step inside another. */
  isInner?: boolean;
  /** Whether it is a step that has fetched an access token. */
  hasToken?: boolean;
  /** Whether it is a step that has changed a field. */
  hasChangedFields?: boolean;
  /** Whether it has changed both the fields and an object of its method, and so can neither be skipped nor simply run again. */
  isEntangled?: boolean;
}

/** Plain data, which a dead letter can hold. */
export interface MethodRecord {
  entries: Map<string, Entry>;
  positions: number;
  bytes: number;
  /** The start time of the first work that did not fit in the record. */
  fullSince?: number;
  /** Whether a step has called a worker, which unlike a service does not recognise a repetition. */
  hasWorkerCalls?: boolean;
  /** Whether the method has fetched an access token. */
  hasTokens?: boolean;
  /** The values that it has drawn outside steps, by their location and source, and their size. */
  draws?: Map<string, Draw[]>;
  drawnLength?: number;
  /** The fingerprints of the fields when it failed. */
  fieldsAtFailure?: Map<string, string>;
  /** The lengths of those that hold lists. */
  sizesAtFailure?: Map<string, number>;
  /** The hashes of the values that its executions have emitted. */
  emitted?: number[];
  /** The amounts that its executions have added to fields, and left there. */
  added?: Map<string, number>;
  /** The fields that its executions have changed after their last entries, if that is known. */
  lateFields?: string[];
  /** The properties that its completed steps have assigned. */
  assignedKeys?: Set<string>;
}

/** `vm/src/tasks/turn/methods/progress.rs` reads `record`. */
export interface MethodProgress {
  record: MethodRecord;
  /** Set if the message was a dead letter. */
  retry?: Retry;
  /** The values of the fields before its first execution, if they are known. */
  initialFields?: unknown[];
  counts?: Map<string, number>;
  /** The number of values that this execution has drawn, by their location and source. */
  drawn?: Map<string, number>;
  /** When its latest entry has ended, or a retry has reached one. */
  lastEntryAt?: number;
  hasFailed?: boolean;
}

export interface Retry {
  /** Names the method in reports. */
  label: string;
  /** The last position of the earlier executions, and the start of their last write. */
  earlierEnd: number;
  lastWrite: number;
  /** The start of their last write, or of a later step that has changed a field. */
  lastChange: number;
  /** The record's `fullSince` before this execution. */
  unrecordedSince: number | undefined;
  /** The entry with which the method has failed, or else its last failed one. */
  failure: Entry | undefined;
  /** A write that has followed the failure, as in a `catch` or `finally` block. */
  reaction: Entry | undefined;
  /** The operator's decisions whether that has reversed the earlier writes, by their labels. */
  reversals: Map<string, Promise<boolean>>;
  /** The names of the entangled steps that an operator has let run again. */
  confirmed?: Set<string>;
  labels: Set<string>;
  /** The writes before the failure that this execution has not reached. */
  unreached: Set<Entry>;
  /** Those that it had not reached at the failure, because the method remembers its progress. A later equal write may be a new one. */
  leftOut?: Set<Entry>;
  startedAt: number;
  /** Whether it has advanced beyond the completed work. */
  hasNewWork?: boolean;
  /** The values of earlier executions that it has not emitted again. */
  emitted: number[];
  /** The originals of its changes outside steps. Set while it runs the code that follows completed work, or precedes all. */
  originals: object[] | undefined;
  /** How many of those precede an entry, and so belong to code that has certainly run before. */
  repeatedOriginals: number;
  /** The values of the fields at its start. */
  inherited: Map<string, unknown>;
  reassigned: Map<string, Reassigned>;
  /** The objects that it has received from skipped steps which have changed fields, with their fingerprints. */
  copies: Map<unknown, string>;
  /** The changes that it has made a second time, until an operator has decided about them, and that decision. */
  doubles?: Change[];
  decision?: Promise<void>;
  /** Whether it has changed more than the VM has kept. */
  hasUnknownChanges?: boolean;
}

/** The values of the fields, and of the variables that a step's function shares with its method. */
export interface Surroundings {
  fields: unknown[];
  variables: [string, unknown][];
}

/** A change that a retry has made outside steps, as the VM describes it. A `key` is missing if a method such as `push` has made it. */
export type Change = [
  original: object,
  field: string | undefined,
  key: string | null | undefined,
  place: string | undefined,
  form: "literal" | "update" | "other",
  before: unknown,
  after: unknown,
];

export interface FieldChange {
  name: string;
  /** The fingerprint of its earlier value. */
  before: string;
  /** Not set if the value is too large, or is not plain data. */
  after: [unknown] | undefined;
  /** Whether the value does not depend on the earlier one. */
  isAssignment: boolean;
}

export interface Changes {
  fields: FieldChange[];
  variables: [string, unknown][];
  /** Whether it has also changed data inside the fields, or in a module. */
  isDeep?: boolean;
}

/** A field to which the retry has given its own value, in place of that of a later message. */
export interface Reassigned {
  value: unknown;
  fingerprint: string;
  displaced: unknown;
}

export interface Draw {
  value: unknown;
  /** The number of positions in the record at that time. */
  position: number;
}
