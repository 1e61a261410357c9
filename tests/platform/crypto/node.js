import { Buffer } from "node:buffer";
import crypto, { createHash, createHmac, subtle } from "node:crypto";
import { Readable } from "node:stream";
import { promisify } from "node:util";
import { certificate, curves, fromOpenSsl, rsa } from "./data/keys.js";

const message = Buffer.from("message");
const bytes = length => Buffer.alloc(length, "key material");
const hex = data => Buffer.from(data).toString("hex");
const known = name => Buffer.from(fromOpenSsl[name], "base64");

function codeOf(run) {
  try {
    run();
    return "no error";
  } catch (error) {
    return error.code ?? error.message;
  }
}

async function hashes(pause) {
  const running = ["md5", "SHA1", "sha224", "RSA-SHA256", "sha-384", "sha512"].map(name => createHash(name).update("é"));
  await pause();
  const streamed = await Readable.from(["a", "b"]).pipe(createHash("sha1").setEncoding("hex")).toArray();
  return [
    running.map(hash => [hash.copy().digest("base64url"), hash.update("00ff", "hex").digest("hex")]),
    streamed,
    codeOf(() => running[0].update("late")),
    crypto.hash("sha256", "text"),
    createHmac("md5", crypto.createSecretKey("key")).update(message).digest("hex"),
    hex(await promisify(crypto.pbkdf2)("password", "salt", 5, 30, "sha256")),
    hex(crypto.hkdfSync("sha512", "key", "salt", "info", 70)),
    hex(await promisify(crypto.scrypt)("password", "salt", 20, { N: 16 })),
    [crypto.timingSafeEqual(bytes(4), bytes(4)), crypto.timingSafeEqual(bytes(7), message)],
    codeOf(() => crypto.timingSafeEqual(bytes(4), message)),
  ];
}

async function ciphers(pause) {
  const results = [];
  for (const [name, size, iv] of [["aes-128-cbc", 16, bytes(16)], ["aes-192-ctr", 24, bytes(16)], ["aes-256-gcm", 32, bytes(12)], ["aes-128-ecb", 16, null]]) {
    const [cipher, decipher] = [crypto.createCipheriv(name, bytes(size), iv), crypto.createDecipheriv(name, bytes(size), iv)];
    const isGcm = name.endsWith("gcm");
    if (isGcm) [cipher, decipher].forEach(each => each.setAAD(message));
    const parts = [cipher.update("fifteen bytes: é and some more", "utf8", "base64")];
    await pause();
    parts.push(cipher.update("!", "utf8", "base64"), cipher.final("base64"));
    if (isGcm) decipher.setAuthTag(cipher.getAuthTag());
    const sealed = Buffer.from(parts.join(""), "base64");
    results.push(parts, [sealed.subarray(0, 16), sealed.subarray(16)].map(part => decipher.update(part, undefined, "utf8")), decipher.final("utf8"));
    const wrong = crypto.createDecipheriv(name, Buffer.alloc(size), iv);
    if (isGcm) wrong.setAuthTag(cipher.getAuthTag());
    if (isGcm) results.push(hex(cipher.getAuthTag()));
    results.push(codeOf(() => [wrong.update(sealed), wrong.final()]), codeOf(() => crypto.createCipheriv(name, bytes(5), iv)));
  }
  return results;
}

async function keys(pause) {
  const key = crypto.createPrivateKey(rsa);
  const [p521, ed25519, x25519] = ["P-521", "Ed25519", "X25519"].map(name => crypto.createPrivateKey({ key: curves[name], format: "jwk" }));
  await pause();
  const pss = { key: certificate, padding: crypto.constants.RSA_PKCS1_PSS_PADDING };
  const oaep = { key, oaepHash: "sha256", oaepLabel: Buffer.of(255) };
  const pair = await promisify(crypto.generateKeyPair)("rsa", { modulusLength: 512, publicKeyEncoding: { type: "pkcs1", format: "pem" } });
  const ecdh = crypto.createECDH("prime256v1");
  ecdh.setPrivateKey(curves["P-256"].d, "base64url");
  return [
    [key, p521, ed25519].map(each => [each.type, each.asymmetricKeyType, crypto.createPublicKey(each).export({ type: "spki", format: "pem" })]),
    [key.export({ type: "pkcs1", format: "pem" }), p521.export({ type: "sec1", format: "pem" }), x25519.export({ format: "jwk" })],
    [key.asymmetricKeyDetails.modulusLength, `${key.asymmetricKeyDetails.publicExponent}`, p521.asymmetricKeyDetails],
    [crypto.createPublicKey(certificate).equals(crypto.createPublicKey(key)), key.equals(pair.privateKey)],
    crypto.createSign("RSA-SHA256").update(message).sign(rsa, "base64"),
    hex(crypto.sign(null, message, ed25519)),
    crypto.createVerify("sha256").update(message).verify(pss, known("pss")),
    crypto.verify("sha256", message, { ...pss, saltLength: crypto.constants.RSA_PSS_SALTLEN_DIGEST }, known("pss")),
    [known("ecdsaDer"), crypto.sign("sha256", message, p521), known("ecdsaDer").subarray(0, 70), message].map(each => crypto.verify("sha256", message, p521, each)),
    await promisify(crypto.verify)("sha1", message, pair.publicKey, crypto.sign("sha1", message, pair.privateKey)),
    [known("oaep"), crypto.publicEncrypt(oaep, message)].map(each => `${crypto.privateDecrypt(oaep, each)}`),
    hex(crypto.diffieHellman({ privateKey: x25519, publicKey: crypto.createPublicKey(x25519) })),
    [ecdh.getPublicKey("hex", "compressed"), hex(ecdh.computeSecret(ecdh.getPublicKey(null, "compressed")))],
    hex(crypto.KeyObject.from(await subtle.importKey("raw", bytes(16), "AES-CBC", true, ["encrypt"])).export()),
    codeOf(() => crypto.createPrivateKey(certificate)),
  ];
}

async function random() {
  const filled = crypto.randomFillSync(new Uint32Array(6), 1, 4);
  const dice = new Set(Array.from({ length: 100 }, () => crypto.randomInt(-1, 2)));
  const sizes = [(await promisify(crypto.randomBytes)(9)).length, crypto.randomUUID().length];
  return [[...filled].map(Boolean), [...dice].sort(), sizes, codeOf(() => crypto.randomInt(0)), crypto.webcrypto === globalThis.crypto];
}

export async function work(pause) {
  return [await hashes(pause), await ciphers(pause), await keys(pause), await random()];
}
