// `createCipheriv` and `createDecipheriv`, for AES.

import { BLOCK_BYTES, EMPTY, areEqual, pad, unpad } from "../../crypto/bytes.ts";
import { checkKey } from "../../crypto/secrets.ts";
import { joinAll } from "../../web/bytes.ts";
import decoders from "../string_decoder.ts";
import { Buffer } from "./buffer.ts";
import { FAILED, bytesOf, failingWith, failure } from "./crypto_arguments.ts";
import { secretOf } from "./crypto_keys.ts";
import { LazyTransform } from "./crypto_transform.ts";
import { coded, invalidType, unsupported } from "./errors.ts";

interface Options {
  encoding?: string;
  authTagLength?: number;
}

interface Decoder {
  write(chunk: Buffer): string;
  end(chunk: Buffer): string;
}

const StringDecoder = decoders.StringDecoder as unknown as new (encoding: string) => Decoder;

const aesCbc = native("aesCbc");
const aesCtr = native("aesCtr");
const aesGcm = native("aesGcm");
const aesGcmTag = native("aesGcmTag");
const aesKeyWrap = native("aesKeyWrap");

const NAME = /^(?:id-)?aes-?(128|192|256)(?:-(cbc|ctr|ecb|gcm|wrap))?$/;
/** GCM takes any length but 0. */
const IV_BYTES: Partial<Record<string, number>> = { cbc: 16, ctr: 16, ecb: 0, wrap: 8 };
const TAG_BYTES = [4, 8, 12, 13, 14, 15, 16];
const WRAP_IV = new Uint8Array(8).fill(0xa6);
const ZERO_IV = new Uint8Array(BLOCK_BYTES);

export const CIPHERS: string[] = [128, 192, 256].flatMap(bits => [
  ...["cbc", "ctr", "ecb", "gcm"].map(mode => `aes-${bits}-${mode}`),
  `aes${bits}`,
  `aes${bits}-wrap`,
  `id-aes${bits}-GCM`,
  `id-aes${bits}-wrap`,
]);

function invalidState(operation: string): Error {
  return failure("ERR_CRYPTO_INVALID_STATE", `Invalid state for operation ${operation}`);
}

function checkTagLength(length: number, expected: number = length): void {
  if (TAG_BYTES.includes(length) && length === expected) return;
  throw coded(new TypeError(`Invalid authentication tag length: ${length}`), "ERR_CRYPTO_INVALID_AUTH_TAG");
}

class CipherBase extends LazyTransform {
  #direction: Direction;
  #mode: string;
  #key: ArrayBuffer;
  #iv: ArrayBuffer;
  #isPadded = true;
  #isFinished = false;
  /** The bytes processed so far. */
  #offset = 0;
  /** The input that waits for the rest of its block, or to be recognised as the last block. */
  #pending = EMPTY;
  #additionalData: ArrayBuffer[] = [];
  #ciphertext: ArrayBuffer[] = [];
  #tagBytes: number | undefined;
  #tag: ArrayBuffer | undefined;
  /** Keeps a character that is split between two outputs. */
  #decoder: Decoder | undefined;

  constructor(direction: Direction, algorithm: string, key: unknown, iv: unknown, options?: Options) {
    super(options);
    if (typeof algorithm !== "string") throw invalidType("cipher", "of type string", algorithm);
    const [, bits, mode = "cbc"] = NAME.exec(algorithm.toLowerCase()) ?? [];
    if (!bits) throw unsupported(`the cipher \`${algorithm}\``, "use AES with GCM, CBC or CTR");
    this.#direction = direction;
    this.#mode = mode;
    this.#key = checkKey(secretOf("key", key, options?.encoding));
    this.#iv = iv === null ? EMPTY : bytesOf("iv", iv, options?.encoding);
    this.#tagBytes = options?.authTagLength;
    if (this.#iv.byteLength !== (IV_BYTES[mode] ?? (this.#iv.byteLength || 1))) {
      throw coded(new TypeError("Invalid initialization vector"), "ERR_CRYPTO_INVALID_IV");
    }
    if (this.#key.byteLength * 8 !== Number(bits)) {
      throw coded(new RangeError("Invalid key length"), "ERR_CRYPTO_INVALID_KEYLEN");
    }
    if (mode === "wrap" && !areEqual(this.#iv, WRAP_IV)) {
      throw unsupported("key wrapping with another initial value", "use eight bytes of 0xA6");
    }
    if (mode === "gcm" && this.#tagBytes !== undefined) checkTagLength(this.#tagBytes);
  }

  update(data: unknown, inputEncoding?: string, outputEncoding?: string): Buffer | string {
    if (this.#isFinished) throw invalidState("update");
    const input = bytesOf("data", data, inputEncoding);
    const output = failingWith(FAILED, () => this.#process(input));
    this.#offset += input.byteLength;
    return this.#present(output, outputEncoding, "write");
  }

  final(encoding?: string): Buffer | string {
    if (this.#isFinished) throw invalidState("final");
    this.#isFinished = true;
    if (this.#mode === "gcm") this.#authenticate();
    const hasBlocks = this.#mode === "cbc" || this.#mode === "ecb";
    return this.#present(hasBlocks ? this.#lastBlock() : EMPTY.slice(0), encoding, "end");
  }

  setAutoPadding(isPadded: unknown = true): this {
    if (this.#isFinished) throw invalidState("setAutoPadding");
    this.#isPadded = Boolean(isPadded);
    return this;
  }

  setAAD(data: unknown, options?: Options): this {
    if (this.#mode !== "gcm" || this.#offset > 0 || this.#isFinished) throw invalidState("setAAD");
    this.#additionalData.push(bytesOf("aadbuf", data, options?.encoding));
    return this;
  }

  getAuthTag(): Buffer {
    if (this.#direction === "decrypt" || !this.#tag) throw invalidState("getAuthTag");
    return Buffer.from(this.#tag.slice(0, this.#tagBytes));
  }

  setAuthTag(tag: unknown, encoding?: string): this {
    const isExpected = this.#mode === "gcm" && this.#direction === "decrypt" && !this.#tag && !this.#isFinished;
    if (!isExpected) throw invalidState("setAuthTag");
    const bytes = bytesOf("buffer", tag, encoding);
    checkTagLength(bytes.byteLength, this.#tagBytes);
    this.#tag = bytes;
    return this;
  }

  protected _consume(chunk: unknown, encoding: string): unknown {
    return this.update(chunk, encoding);
  }

  protected _complete(): unknown {
    return this.final();
  }

  #present(bytes: ArrayBuffer, encoding: string | undefined, method: "write" | "end"): Buffer | string {
    if (!encoding || encoding === "buffer") return Buffer.from(bytes);
    this.#decoder ??= new StringDecoder(encoding);
    return this.#decoder[method](Buffer.from(bytes));
  }

  #process(input: ArrayBuffer): ArrayBuffer {
    if (this.#mode === "wrap") return aesKeyWrap(this.#direction, this.#key, input);
    if (this.#mode === "ctr") return aesCtr(this.#key, this.#iv, 128, this.#offset, input);
    if (this.#mode === "gcm") {
      const output = aesGcm(this.#key, this.#iv, this.#offset, input);
      this.#ciphertext.push(this.#direction === "encrypt" ? output.slice(0) : input);
      return output;
    }
    const data = runtime.joinBytes(this.#pending, input);
    const heldBytes = this.#direction === "decrypt" && this.#isPadded ? BLOCK_BYTES : 0;
    const end = Math.max(0, data.byteLength - (data.byteLength % BLOCK_BYTES || heldBytes));
    this.#pending = data.slice(end);
    return this.#processBlocks(data.slice(0, end));
  }

  #processBlocks(data: ArrayBuffer): ArrayBuffer {
    if (this.#mode === "ecb") {
      const block = (_: unknown, index: number): ArrayBuffer =>
        aesCbc(this.#direction, this.#key, ZERO_IV, new Uint8Array(data, index * BLOCK_BYTES, BLOCK_BYTES));
      return joinAll(Array.from({ length: data.byteLength / BLOCK_BYTES }, block));
    }
    const output = aesCbc(this.#direction, this.#key, this.#iv, data);
    if (data.byteLength > 0) this.#iv = (this.#direction === "encrypt" ? output : data).slice(-BLOCK_BYTES);
    return output;
  }

  #lastBlock(): ArrayBuffer {
    if (this.#isPadded && this.#direction === "encrypt") return this.#processBlocks(pad(this.#pending));
    if (this.#pending.byteLength !== (this.#isPadded ? BLOCK_BYTES : 0)) {
      throw failure("ERR_OSSL_WRONG_FINAL_BLOCK_LENGTH", "wrong final block length");
    }
    const output = this.#isPadded ? unpad(this.#processBlocks(this.#pending)) : EMPTY.slice(0);
    if (!output) throw failure("ERR_OSSL_BAD_DECRYPT", "bad decrypt");
    return output;
  }

  #authenticate(): void {
    const tag = aesGcmTag(this.#key, this.#iv, joinAll(this.#additionalData), joinAll(this.#ciphertext.splice(0)));
    if (this.#direction === "encrypt") {
      this.#tag = tag;
    } else if (!this.#tag || !areEqual(this.#tag, tag.slice(0, this.#tag.byteLength))) {
      throw new Error("Unsupported state or unable to authenticate data");
    }
  }
}

export class Cipheriv extends CipherBase {
  constructor(algorithm: string, key: unknown, iv: unknown, options?: Options) {
    super("encrypt", algorithm, key, iv, options);
  }
}

export class Decipheriv extends CipherBase {
  constructor(algorithm: string, key: unknown, iv: unknown, options?: Options) {
    super("decrypt", algorithm, key, iv, options);
  }
}
