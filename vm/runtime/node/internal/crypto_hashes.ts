// Digests and HMAC in `node:crypto`.

import { EMPTY, areEqual } from "../../crypto/bytes.ts";
import { digest, hmac } from "../../crypto/hashes.ts";
import { checkMacKey, refuseSecret } from "../../crypto/secrets.ts";
import { joinAll } from "../../web/bytes.ts";
import { isBufferSource } from "../../web/idl.ts";
import type { Buffer } from "./buffer.ts";
import { bytesOf, failure, hashOf, toOutput } from "./crypto_arguments.ts";
import { secretOf } from "./crypto_keys.ts";
import { LazyTransform } from "./crypto_transform.ts";
import { coded, invalidType, unsupported } from "./errors.ts";

/** Keeps its input until the end, because the primitives have no state that could be stored between turns. */
export abstract class Collector extends LazyTransform {
  #chunks: ArrayBuffer[] | undefined = [];

  update(data: unknown, encoding?: string): this {
    this._chunks().push(bytesOf("data", data, encoding));
    return this;
  }

  protected _chunks(): ArrayBuffer[] {
    if (this.#chunks) return this.#chunks;
    throw failure("ERR_CRYPTO_HASH_FINALIZED", "Digest already called");
  }

  protected _take(): ArrayBuffer {
    const data = joinAll(this._chunks());
    this.#chunks = undefined;
    return data;
  }

  protected _consume(chunk: unknown, encoding: string): undefined {
    this.update(chunk, encoding);
  }

  protected _complete(): unknown {
    return undefined;
  }
}

export class Hash extends Collector {
  #hash: string;
  /** The digest that the stream has produced, which `digest` can still return. */
  #streamed: ArrayBuffer | undefined;

  constructor(algorithm: string, options?: { outputLength?: number }) {
    super(options);
    this.#hash = hashOf(algorithm);
    if (options?.outputLength !== undefined) throw unsupported("the option `outputLength`", "shorten the digest");
  }

  copy(options?: object): Hash {
    return new Hash(this.#hash, options).update(joinAll(this._chunks()));
  }

  digest(encoding?: string): Buffer | string {
    return toOutput(this.#streamed?.slice(0) ?? digest(this.#hash, this._take()), encoding);
  }

  protected _complete(): unknown {
    this.#streamed = digest(this.#hash, joinAll(this._chunks()));
    return this.digest();
  }
}

export class Hmac extends Collector {
  #hash: string;
  #key: ArrayBuffer | undefined;

  constructor(algorithm: string, key: unknown, options?: { encoding?: string }) {
    super(options);
    this.#hash = hashOf(algorithm);
    this.#key = checkMacKey(secretOf("key", key, options?.encoding));
  }

  /** As in Node.js, a second call returns no bytes. */
  digest(encoding?: string): Buffer | string {
    const key = this.#key;
    this.#key = undefined;
    return toOutput(key ? hmac(this.#hash, key, this._take()) : EMPTY.slice(0), encoding);
  }

  protected _complete(): unknown {
    return this.digest();
  }
}

export function hash(algorithm: string, data: unknown, encoding: string = "hex"): Buffer | string {
  return toOutput(digest(hashOf(algorithm), bytesOf("data", data)), encoding);
}

export function timingSafeEqual(left: BufferSource, right: BufferSource): boolean {
  for (const [name, data] of Object.entries({ buf1: left, buf2: right })) {
    if (!isBufferSource(data)) throw invalidType(name, "an instance of ArrayBuffer, Buffer or TypedArray", data);
    // Anyone can write a placeholder, so a match with one would prove nothing.
    refuseSecret(data, "in a comparison");
  }
  if (left.byteLength === right.byteLength) return areEqual(left, right);
  throw coded(new RangeError("Input buffers must have the same byte length"), "ERR_CRYPTO_TIMING_SAFE_EQUAL_LENGTH");
}
