// Runs compiled functions. The body of one is a graph of steps, so that it can stop at any `await` or `yield`.

/** Interpreted code is untyped: the VM checks each operation that is applied to its values. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Value = any;

/** The variables and temporary values of one call. */
export type Frame = Value[];
export type Evaluate = (frame: Frame) => Value;
export type Assign = (frame: Frame, value: Value) => void;

/** The fixed slots of a frame. `OUTER` lists the frames and records that the function has captured. */
export const OUTER = 0, THIS = 1, NEW_TARGET = 2, HOME = 3, ARGUMENTS = 4;
/** `RECEIVED` holds a caught error, or the value with which the call resumes. `PAUSE` is set if it has not ended. */
export const RECEIVED = 5, PAUSE = 6, FIXED_SLOTS = 7;

/** The value of a variable before its declaration has run. */
export const UNSET = Symbol("unset");

/** The position of a step. A negative one ends the run with the value of the last step. */
export interface Label {
  at: number;
}

/** Where a suspended call continues after `next`, `throw` and `return`. */
export interface Pause {
  kind: "await" | "yield" | "delegate";
  resume: Label;
  fail: Label;
  leave: Label;
}

export interface Code {
  steps: Evaluate[];
  /** For each step, the next one if its value is truthy, if it is falsy, and if it throws. */
  ifTrue: number[];
  ifFalse: number[];
  ifThrown: number[] | undefined;
  /** A frame to copy. */
  blank: Frame;
}

export function run({ steps, ifTrue, ifFalse, ifThrown }: Code, frame: Frame, at: number): Value {
  let value;
  if (ifThrown === undefined) {
    for (; at >= 0; at = value ? ifTrue[at] : ifFalse[at]) value = steps[at](frame);
    return value;
  }
  while (at >= 0) {
    try {
      for (; at >= 0; at = value ? ifTrue[at] : ifFalse[at]) value = steps[at](frame);
    } catch (error) {
      at = ifThrown[at];
      if (at < 0) throw error;
      frame[RECEIVED] = error;
    }
  }
  return value;
}

function resume(code: Code, frame: Frame, label: Label, received: Value): Value {
  frame[PAUSE] = undefined;
  frame[RECEIVED] = received;
  return run(code, frame, label.at);
}

export function runAsync(code: Code, frame: Frame): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const proceed = (label: Label, received: Value): void => {
      try {
        const value = resume(code, frame, label, received);
        const pause: Pause | undefined = frame[PAUSE];
        if (!pause) return resolve(value);
        Promise.resolve(value).then(result => proceed(pause.resume, result), error => proceed(pause.fail, error));
      } catch (error) {
        reject(error);
      }
    };
    proceed({ at: 0 }, undefined);
  });
}

// The argument of a generator's `return` cannot be read, so these run the interpreted `finally` blocks inside a real
// one. They end with `UNSET` unless they replace that result.
/* oxlint-disable no-unsafe-finally */

export function* runGenerator(code: Code, frame: Frame, label: Label): Generator<unknown, unknown> {
  for (let received; ; ) {
    const value = resume(code, frame, label, received);
    const pause: Pause | undefined = frame[PAUSE];
    if (!pause) return value;
    label = pause.leave;
    try {
      received = pause.kind === "delegate" ? yield* value : yield value;
      label = pause.resume;
    } catch (error) {
      received = error;
      label = pause.fail;
    } finally {
      const result = label === pause.leave ? yield* runGenerator(code, frame, label) : UNSET;
      if (result !== UNSET) return result;
    }
  }
}

export async function* runAsyncGenerator(code: Code, frame: Frame, label: Label): AsyncGenerator<unknown, unknown> {
  for (let received; ; ) {
    const value = resume(code, frame, label, received);
    const pause: Pause | undefined = frame[PAUSE];
    if (!pause) return value;
    label = pause.leave;
    try {
      received = pause.kind === "await" ? await value : pause.kind === "delegate" ? yield* value : yield value;
      label = pause.resume;
    } catch (error) {
      received = error;
      label = pause.fail;
    } finally {
      const result = label === pause.leave ? yield* runAsyncGenerator(code, frame, label) : UNSET;
      if (result !== UNSET) return result;
    }
  }
}
