export const edition = 1;

// The released API allowed calls without a receiver, and packages probe for a generator while they load.
const { digest, generateKey, sign } = crypto.subtle;
const { randomUUID } = crypto;
let probe;
try {
  crypto.getRandomValues(new Uint8Array(1));
} catch (error) {
  probe = error.code;
}

export const expected = ["E0304", 36, 20, true, 64, "NotSupportedError"];

export async function work(pause) {
  const { privateKey } = await generateKey("Ed25519", false, ["sign"]);
  await pause();
  const data = new Uint8Array(3);
  const error = await digest("MD5", data).catch(reason => reason instanceof DOMException && reason.name);
  const [hash, signature] = [await digest("SHA-1", data), await sign("Ed25519", privateKey, data)];
  return [probe, randomUUID().length, hash.byteLength, privateKey instanceof CryptoKey, signature.byteLength, error];
}
