// `CryptoKey`.
// @globals CryptoKey

import { INTERNAL, defineInterfaces, isObject } from "../web/idl.ts";

export interface KeyAlgorithm {
  name: string;
  hash?: { name: string };
  length?: number;
  namedCurve?: string;
  modulusLength?: number;
  publicExponent?: Uint8Array;
}

/** What a key consists of. It has one of `secret`, `secretName` and `material`. */
export interface KeyState {
  type: "secret" | "public" | "private";
  algorithm: KeyAlgorithm;
  extractable: boolean;
  usages: string[];
  secret?: ArrayBuffer;
  /** The secret whose value only the node knows. */
  secretName?: string;
  material?: AsymmetricKey;
}

/** Returns `undefined` unless the value is a `CryptoKey`. */
export let findState: (value: unknown) => KeyState | undefined;

export class CryptoKey {
  #state: KeyState;
  // Scripts get copies, so that changing them cannot change what the key permits.
  #algorithm: KeyAlgorithm;
  #usages: string[];

  static {
    findState = value => (isObject(value) && #state in value ? value.#state : undefined);
  }

  constructor(...[token, state]: [symbol, KeyState]) {
    if (token !== INTERNAL) throw new TypeError("a key has no constructor; use `crypto.subtle.importKey`");
    const { hash, publicExponent } = state.algorithm;
    this.#state = state;
    this.#usages = [...state.usages];
    this.#algorithm = { ...state.algorithm };
    if (hash) this.#algorithm.hash = { ...hash };
    if (publicExponent) this.#algorithm.publicExponent = publicExponent.slice();
  }

  get type(): string {
    return this.#state.type;
  }

  get extractable(): boolean {
    return this.#state.extractable;
  }

  get algorithm(): KeyAlgorithm {
    return this.#algorithm;
  }

  get usages(): string[] {
    return this.#usages;
  }
}

export function stateOf(value: unknown): KeyState {
  const state = findState(value);
  if (!state) throw new TypeError("the key must be a `CryptoKey`, such as one from `importKey`");
  return state;
}

defineInterfaces({ CryptoKey });
