// The cryptographic primitives. They throw a `TypeError` for a bad key or argument.

type KeyType = "RSA" | "P-256" | "P-384" | "P-521" | "Ed25519" | "X25519";

/**
 * For RSA, the parts are `n` and `e`, followed in a private key by `d`, `p`, `q`, `dp`, `dq` and `qi`. For a curve,
 * they are the encoded point, followed in a private key by the secret.
 */
type AsymmetricKey = [type: KeyType, ...parts: ArrayBuffer[]];

type KeyEncoding = "spki" | "pkcs8" | "pkcs1" | "sec1" | "x509";
type Direction = "encrypt" | "decrypt";

/** A number selects PSS with that many bytes of salt. `pss` signs with the longest salt, and accepts any. */
type SignaturePadding = "pkcs1" | "pss" | number;

type Input = BufferSource;

interface Natives {
  /** A hash is `MD5`, `SHA-1`, `SHA-224`, `SHA-256`, `SHA-384` or `SHA-512`. */
  digest(hash: string, data: Input): ArrayBuffer;
  hmac(hash: string, key: Input, data: Input): ArrayBuffer;
  /** The time depends only on the lengths. */
  areBytesEqual(left: Input, right: Input): boolean;
  containsText(data: Input, text: string): boolean;

  hkdf(secret: Input, salt: Input, bytes: number, hash: string, info: Input): ArrayBuffer;
  pbkdf2(secret: Input, salt: Input, bytes: number, hash: string, iterations: number): ArrayBuffer;
  scrypt(secret: Input, salt: Input, bytes: number, cost: number, blockSize: number, lanes: number): ArrayBuffer;

  /** Processes whole blocks, without padding. */
  aesCbc(direction: Direction, key: Input, iv: Input, data: Input): ArrayBuffer;
  /** `data` starts `offset` bytes into the message. */
  aesCtr(key: Input, counter: Input, counterBits: number, offset: number, data: Input): ArrayBuffer;
  /** Encrypts or decrypts, without authentication. */
  aesGcm(key: Input, iv: Input, offset: number, data: Input): ArrayBuffer;
  aesGcmTag(key: Input, iv: Input, additionalData: Input, ciphertext: Input): ArrayBuffer;
  aesKeyWrap(direction: Direction, key: Input, data: Input): ArrayBuffer;

  /** Checks a key and completes it. A private key can leave its point empty, or end after `q`. */
  normalizeKey(...key: AsymmetricKey): AsymmetricKey;
  decodeKey(encoding: KeyEncoding, der: Input): AsymmetricKey;
  encodeKey(encoding: KeyEncoding, ...key: AsymmetricKey): ArrayBuffer;

  curveGenerate(type: KeyType, seed: Input): AsymmetricKey;
  /** For ECDSA, the message is a digest, and the signature is `r` and `s` at full width. */
  curveSign(message: Input, ...key: AsymmetricKey): ArrayBuffer;
  curveVerify(signature: Input, message: Input, ...key: AsymmetricKey): boolean;
  curveAgree(point: Input, ...key: AsymmetricKey): ArrayBuffer;

  rsaGenerate(bits: number, exponent: number, seed: Input): AsymmetricKey;
  rsaSign(hash: string, padding: SignaturePadding, seed: Input, data: Input, ...key: AsymmetricKey): ArrayBuffer;
  rsaVerify(hash: string, padding: SignaturePadding, signature: Input, data: Input, ...key: AsymmetricKey): boolean;
  /** The padding is `pkcs1`, or the hash of OAEP. */
  rsaEncrypt(padding: string, label: Input, seed: Input, data: Input, ...key: AsymmetricKey): ArrayBuffer;
  rsaDecrypt(padding: string, label: Input, data: Input, ...key: AsymmetricKey): ArrayBuffer;
}
