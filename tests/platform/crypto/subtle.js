import { curves, fromOpenSsl, rsa } from "./data/keys.js";

const { subtle } = crypto;
const utf8 = text => new TextEncoder().encode(text);
const decode = text => Uint8Array.from(atob(text), character => character.charCodeAt(0));
const show = bytes => btoa(String.fromCharCode(...new Uint8Array(bytes)));
const errorOf = promise => promise.then(() => "no error", error => error.name);
const message = utf8("message");
const bytes = length => Uint8Array.from({ length }, (_, at) => 255 - at);

async function symmetric(pause) {
  const results = [];
  const modes = [
    { name: "AES-CBC", iv: bytes(16) },
    { name: "aes-ctr", counter: bytes(16), length: 4 },
    { name: "AES-GCM", iv: bytes(12) },
    { name: "AES-GCM", iv: bytes(20), additionalData: message, tagLength: 96 },
  ];
  for (const [at, mode] of modes.entries()) {
    const key = await subtle.importKey("raw", bytes(16 + 8 * (at % 3)), mode.name, true, ["encrypt", "decrypt"]);
    await pause();
    const sealed = await subtle.encrypt(mode, key, bytes(48));
    results.push(key.algorithm, await subtle.exportKey("jwk", key), show(sealed), show(await subtle.decrypt(mode, key, sealed)));
    results.push(await errorOf(subtle.decrypt(mode, key, sealed.slice(0, -16))));
  }
  const password = await subtle.importKey("raw", message, "PBKDF2", false, ["deriveKey"]);
  const stretch = { name: "PBKDF2", hash: "SHA-384", salt: bytes(3), iterations: 10 };
  const wrapper = await subtle.deriveKey(stretch, password, { name: "AES-KW", length: 256 }, false, ["wrapKey", "unwrapKey"]);
  const hmac = { name: "HMAC", hash: "SHA-256" };
  const expand = { name: "HKDF", hash: "SHA-1", salt: bytes(0), info: message };
  const mac = await subtle.deriveKey(expand, await subtle.importKey("raw", message, "HKDF", false, ["deriveKey"]), hmac, true, ["sign"]);
  results.push(show(await subtle.wrapKey("raw", mac, wrapper, "AES-KW")));
  const copy = await subtle.unwrapKey("jwk", await subtle.wrapKey("jwk", mac, wrapper, "AES-KW"), wrapper, "AES-KW", hmac, false, ["sign"]);
  return [...results, copy.algorithm, show(await subtle.sign("HMAC", copy, message))];
}

async function withRsa(pause) {
  const der = decode(rsa.replace(/-----.*-----/g, ""));
  const load = (name, usage) => subtle.importKey("pkcs8", der, { name, hash: "SHA-256" }, true, [usage]);
  const [pkcs1, pss, oaep] = [await load("RSASSA-PKCS1-v1_5", "sign"), await load("RSA-PSS", "sign"), await load("RSA-OAEP", "decrypt")];
  await pause();
  const jwk = await subtle.exportKey("jwk", pkcs1);
  const open = (name, usage) => subtle.importKey("jwk", { kty: "RSA", n: jwk.n, e: jwk.e }, { name, hash: "SHA-256" }, true, [usage]);
  const [verifier, salted] = [await open("RSA-PSS", "verify"), { name: "RSA-PSS", saltLength: 20 }];
  const labelled = { name: "RSA-OAEP", label: bytes(1) };
  return [
    jwk,
    pkcs1.algorithm,
    show(await subtle.exportKey("spki", verifier)),
    show(await subtle.sign("RSASSA-PKCS1-v1_5", pkcs1, message)),
    await subtle.verify(salted, verifier, decode(fromOpenSsl.pss), message),
    await subtle.verify(salted, verifier, await subtle.sign(salted, pss, message), message),
    await subtle.verify({ ...salted, saltLength: 21 }, verifier, decode(fromOpenSsl.pss), message),
    show(await subtle.decrypt(labelled, oaep, decode(fromOpenSsl.oaep))),
    show(await subtle.decrypt(labelled, oaep, await subtle.encrypt(labelled, await open("RSA-OAEP", "encrypt"), message))),
    await errorOf(subtle.decrypt("RSA-OAEP", oaep, decode(fromOpenSsl.oaep))),
  ];
}

async function withCurves(pause) {
  const results = [];
  for (const [curve, { d, ...point }] of Object.entries(curves)) {
    const isNist = point.kty === "EC";
    if (curve !== "X25519") {
      const algorithm = isNist ? { name: "ECDSA", namedCurve: curve, hash: "SHA-512" } : curve;
      const key = await subtle.importKey("jwk", { ...point, d }, algorithm, true, ["sign"]);
      const verifier = await subtle.importKey("jwk", point, algorithm, true, ["verify"]);
      const signature = await subtle.sign(algorithm, key, message);
      results.push(show(await subtle.exportKey("pkcs8", key)), show(await subtle.exportKey("raw", verifier)), key.algorithm);
      results.push(isNist ? signature.byteLength : show(signature), await subtle.verify(algorithm, verifier, signature, message));
      results.push(await subtle.verify(algorithm, verifier, decode(fromOpenSsl.ecdsa), message));
    }
    await pause();
    if (curve !== "Ed25519") {
      const algorithm = isNist ? { name: "ECDH", namedCurve: curve } : { name: curve };
      const key = await subtle.importKey("jwk", { ...point, d }, algorithm, false, ["deriveBits"]);
      const own = await subtle.importKey("jwk", point, algorithm, true, []);
      const other = await subtle.generateKey(algorithm, false, ["deriveBits"]);
      const agree = async (secret, known) => show(await subtle.deriveBits({ ...algorithm, public: known }, secret, 248));
      results.push(await agree(key, own), (await agree(key, other.publicKey)) === (await agree(other.privateKey, own)));
    }
  }
  return results;
}

async function errors() {
  const key = await subtle.generateKey({ name: "AES-GCM", length: 128 }, false, ["encrypt"]);
  const ecdsa = { name: "ECDSA", namedCurve: "P-256" };
  const attempts = [
    // Node.js 20 has another name for this error.
    subtle.exportKey("raw", key).catch(() => Promise.reject(new RangeError())),
    subtle.decrypt({ name: "AES-GCM", iv: bytes(12) }, key, bytes(16)),
    subtle.encrypt({ name: "AES-CBC", iv: bytes(16) }, key, message),
    subtle.encrypt({ name: "AES-GCM", iv: bytes(12), tagLength: 8 }, key, message),
    subtle.encrypt("AES-GCM", key, message),
    subtle.generateKey(ecdsa, true, ["verify"]),
    subtle.generateKey({ ...ecdsa, namedCurve: "P-192" }, true, ["sign"]),
    subtle.importKey("raw", bytes(65), ecdsa, true, ["verify"]),
    subtle.importKey("jwk", curves["P-384"], ecdsa, true, ["sign"]),
    subtle.importKey("jwk", { ...curves["P-256"], use: "enc" }, ecdsa, true, ["sign"]),
    subtle.importKey("raw", bytes(17), "AES-CBC", true, ["encrypt"]),
    subtle.digest("MD5", message),
  ];
  return Promise.all(attempts.map(errorOf));
}

export async function work(pause) {
  const classes = [crypto instanceof Crypto, subtle instanceof SubtleCrypto, `${subtle}`];
  return [classes, await symmetric(pause), await withRsa(pause), await withCurves(pause), await errors()];
}
