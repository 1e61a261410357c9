// Random values, digests and HMAC.

type Algorithm = string | { name: string; hash?: Algorithm; length?: number };

const HASHES = ["SHA-1", "SHA-256", "SHA-384", "SHA-512"];
const RANDOM_BYTES_MAX = 65536;

/** Proves that a constructor is called by this file. */
const INTERNAL = Symbol();

let secretOf: (key: CryptoKey) => ArrayBuffer;

class CryptoKey {
  #secret: ArrayBuffer;
  #hash: string;
  #extractable: boolean;
  #usages: string[];

  static {
    secretOf = key => key.#secret;
  }

  constructor(token: symbol, secret: ArrayBuffer, hash: string, extractable: boolean, usages: string[]) {
    if (token !== INTERNAL) throw new TypeError("a key has no constructor; use `crypto.subtle.importKey`");
    this.#secret = secret;
    this.#hash = hash;
    this.#extractable = extractable;
    this.#usages = usages;
  }

  get type(): string {
    return "secret";
  }

  get extractable(): boolean {
    return this.#extractable;
  }

  get algorithm(): { name: string; hash: { name: string }; length: number } {
    return { name: "HMAC", hash: { name: this.#hash }, length: this.#secret.byteLength * 8 };
  }

  get usages(): string[] {
    return [...this.#usages];
  }
}

/** Returns the canonical name of an algorithm, which must be one of `supported`. */
function nameOf(algorithm: Algorithm | undefined, supported: string[]): string {
  const given = typeof algorithm === "object" ? algorithm?.name : algorithm;
  if (given === undefined) throw new TypeError(`an algorithm is missing; use ${supported.join(", ")}`);
  const name = `${given}`.toUpperCase();
  if (supported.includes(name)) return name;
  throw new DOMException(`the algorithm ${given} is not supported; use ${supported.join(", ")}`, "NotSupportedError");
}

function hmac(usage: string, algorithm: Algorithm, key: CryptoKey, data: BufferSource): ArrayBuffer {
  nameOf(algorithm, ["HMAC"]);
  if (!(key instanceof CryptoKey)) throw new TypeError(`\`${usage}\` requires a key from \`importKey\``);
  if (!key.usages.includes(usage)) {
    throw new DOMException(`the key cannot ${usage}; import it with the usage "${usage}"`, "InvalidAccessError");
  }
  return runtime.hmac(key.algorithm.hash.name, secretOf(key), data);
}

const subtle = {
  async digest(algorithm: Algorithm, data: BufferSource): Promise<ArrayBuffer> {
    return runtime.digest(nameOf(algorithm, HASHES), data);
  },

  async importKey(
    format: string,
    data: BufferSource,
    algorithm: Algorithm,
    extractable: boolean,
    usages: Iterable<string>,
  ): Promise<CryptoKey> {
    nameOf(algorithm, ["HMAC"]);
    const { hash, length } = algorithm as Exclude<Algorithm, string>;
    const hashName = nameOf(hash, HASHES);
    if (format !== "raw") {
      throw new DOMException(`the key format ${format} is not supported; use "raw"`, "NotSupportedError");
    }
    const secret = runtime.joinBytes(data);
    const allowed = [...new Set(usages)];
    if (allowed.length === 0 || allowed.some(usage => usage !== "sign" && usage !== "verify")) {
      throw new DOMException('the usages of an HMAC key must be "sign", "verify" or both', "SyntaxError");
    }
    if (secret.byteLength === 0) throw new DOMException("the key is empty", "DataError");
    if (length !== undefined && length !== secret.byteLength * 8) {
      throw new DOMException("`length` is not the number of bits in the key", "DataError");
    }
    return new CryptoKey(INTERNAL, secret, hashName, !!extractable, allowed);
  },

  async sign(algorithm: Algorithm, key: CryptoKey, data: BufferSource): Promise<ArrayBuffer> {
    return hmac("sign", algorithm, key, data);
  },

  async verify(algorithm: Algorithm, key: CryptoKey, signature: BufferSource, data: BufferSource): Promise<boolean> {
    const expected = new Uint8Array(hmac("verify", algorithm, key, data));
    const given = new Uint8Array(runtime.joinBytes(signature));
    // Compares every byte, so that the time does not reveal where the signatures differ.
    return given.length === expected.length && expected.reduce((sum, byte, at) => sum | (byte ^ given[at]), 0) === 0;
  },
};

const crypto = {
  subtle,

  getRandomValues<View extends ArrayBufferView>(array: View): View {
    const type = ArrayBuffer.isView(array) ? Object.prototype.toString.call(array) : "";
    if (!/int/i.test(type)) {
      throw new DOMException("`getRandomValues` requires a typed array of integers", "TypeMismatchError");
    }
    if (array.byteLength > RANDOM_BYTES_MAX) {
      throw new DOMException(`\`getRandomValues\` fills at most ${RANDOM_BYTES_MAX} bytes`, "QuotaExceededError");
    }
    const bytes = new Uint8Array(runtime.randomBytes(array.byteLength));
    new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(bytes);
    return array;
  },

  randomUUID(): string {
    return runtime.randomUuid();
  },
};

runtime.defineGlobals({ crypto, CryptoKey });
