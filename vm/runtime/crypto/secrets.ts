// Recognises the placeholders of secrets. A result computed from one would be wrong without any sign of it.

import { toBase64Url } from "./bytes.ts";

const PLACEHOLDER = /troupe_secret_(\d+)_(\d+)_([\w-]+)/;
/** Longer data is not examined for being a placeholder, so that hashing stays cheap. */
const PLACEHOLDER_BYTES_MAX = 1024;

const containsText = native("containsText");

export function secretError(name: string, use: string): Error {
  const message =
    `the secret \`${name}\` cannot be used ${use}, because a worker has only its placeholder; ` +
    'declare its variable as `{ "readableSecret": true }` in troupe.project.json, or import it as a raw HMAC key with `crypto.subtle.importKey`';
  return Object.assign(new Error(message), { code: "E-secret-value" });
}

function findInShort(data: BufferSource): RegExpExecArray | null {
  return data.byteLength > PLACEHOLDER_BYTES_MAX ? null : PLACEHOLDER.exec(runtime.decodeLatin1(data));
}

/** Returns the name of a secret if the data is its placeholder and nothing else. */
export function secretNameOf(data: BufferSource): string | undefined {
  const match = findInShort(data);
  if (!match || match.index !== Number(match[1]) || match[3].length !== Number(match[2])) return undefined;
  return match.input.endsWith(match[0]) ? match[3] : undefined;
}

/** Like `secretNameOf`, but only for the program's own placeholders, because a caller may have chosen the key. */
export function signingSecretOf(key: BufferSource): string | undefined {
  const name = secretNameOf(key);
  return name === undefined || !runtime.isOwnPlaceholder!(runtime.decodeLatin1(key)) ? undefined : name;
}

/** Throws if the data is a placeholder. */
export function refuseSecret(data: BufferSource, use: string): void {
  const name = secretNameOf(data);
  if (name !== undefined) throw secretError(name, use);
}

/** Returns the name of one of the program's own secrets if the data contains its placeholder. */
function containedSecret(data: BufferSource): string | undefined {
  // The node signs a request to AWS again, with the real session token.
  if (!containsText(data, "troupe_secret_") || containsText(data, "x-amz-security-token:")) return undefined;
  for (const value of Object.values((runtime.process as { env?: object } | undefined)?.env ?? {}) as string[]) {
    const name = PLACEHOLDER.exec(value)?.[3];
    if (name !== undefined && containsText(data, value)) return name;
  }
  return undefined;
}

/** Throws if data that is to be hashed is or contains a placeholder. */
export function checkData(data: BufferSource, use: string): void {
  refuseSecret(data, use);
  const name = containedSecret(data);
  if (name !== undefined) throw secretError(name, use);
}

/** Throws if a key contains a placeholder, or was decoded from one as if it were base64. */
export function checkKey<Key extends BufferSource>(key: Key): Key {
  const match = PLACEHOLDER.exec(runtime.decodeLatin1(key)) ?? PLACEHOLDER.exec(toBase64Url(key));
  if (match) throw secretError(match[3].slice(0, Number(match[2])), "as a key or password here");
  return key;
}

/** Like `checkKey`, but accepts the key of AWS Signature Version 4: the node signs such requests again. */
export function checkMacKey(key: ArrayBuffer): ArrayBuffer {
  return runtime.decodeLatin1(key).startsWith("AWS4") ? key : checkKey(key);
}

/** Asks the node for the HMAC under a secret's real value. */
export async function signWithSecret(name: string, hash: string, data: BufferSource): Promise<ArrayBuffer> {
  const request = { url: `secret:${name}/${hash}/${toBase64Url(data)}`, method: "GET", ok: true };
  runtime.secretRequest = request;
  const { body } = (await runtime.api.call(runtime.api.worker("Http"), request)) as { body: string };
  if (!/^[\da-f]{40,}$/.test(body)) {
    throw new TypeError(`the reply for the secret ${name} is not a signature; a mock of Http must return it in hex`);
  }
  return Uint8Array.from(body.match(/../g) ?? [], digits => parseInt(digits, 16)).buffer;
}
