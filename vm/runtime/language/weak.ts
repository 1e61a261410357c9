// `WeakRef` and `FinalizationRegistry`. A result must not depend on when a node collects garbage, so a reference keeps
// its target and no callback runs, which the standard allows.
// @node-globals WeakRef FinalizationRegistry
//
// Code that copies all built-ins reads them by computed names, without testing for them.
// @triggers Atomics+FinalizationRegistry+WeakRef

import { isObject } from "./define.ts";

function checkWeak(value: unknown): asserts value is WeakKey {
  if (isObject(value) || (typeof value === "symbol" && Symbol.keyFor(value) === undefined)) return;
  throw new TypeError("only an object or an unregistered symbol can be held weakly");
}

class WeakRef {
  readonly #target: WeakKey;

  constructor(target: unknown) {
    checkWeak(target);
    this.#target = target;
  }

  deref(): WeakKey {
    return this.#target;
  }
}

class FinalizationRegistry {
  readonly #tokens = new WeakSet();

  constructor(cleanUp: unknown) {
    if (typeof cleanUp !== "function") throw new TypeError("the clean-up callback must be a function");
  }

  register(target: unknown, held: unknown, token: unknown = undefined): void {
    const tokens = this.#tokens;
    checkWeak(target);
    if (target === held) throw new TypeError("the target and the held value must differ");
    if (token === undefined) return;
    checkWeak(token);
    tokens.add(token);
  }

  unregister(token: unknown): boolean {
    checkWeak(token);
    return this.#tokens.delete(token);
  }
}

runtime.defineGlobals({ WeakRef, FinalizationRegistry });
