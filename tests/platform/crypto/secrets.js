import { Buffer } from "node:buffer";
import nodeCrypto from "node:crypto";

export const variables = { API_KEY: { secret: "API_KEY" } };

// The compiler would reject these uses of the variable if it could see them. Node.js has no such variable.
const text = Object.entries(process.env).find(([name]) => name === "API_KEY")?.[1] ?? "";
const placeholder = Buffer.from(text);
const { subtle } = crypto;
const hmac = { name: "HMAC", hash: "SHA-256" };

const refused = {
  digest: () => subtle.digest("SHA-256", placeholder),
  contained: () => subtle.digest("SHA-256", Buffer.from(`Bearer ${text}`)),
  insideLarge: () => subtle.digest("SHA-256", Buffer.concat([Buffer.alloc(100_000), placeholder, Buffer.alloc(100_000)])),
  prefixed: () => subtle.importKey("raw", Buffer.from(`v1:${text}`), hmac, false, ["sign"]),
  decoded: () => subtle.importKey("raw", Buffer.from(text, "base64"), hmac, false, ["sign"]),
  exported: async () => subtle.exportKey("raw", await subtle.importKey("raw", placeholder, hmac, true, ["sign"])),
  password: () => subtle.importKey("raw", placeholder, "PBKDF2", false, ["deriveBits"]),
  createHash: () => nodeCrypto.createHash("md5").update(text).digest(),
  createHmac: () => nodeCrypto.createHmac("sha256", nodeCrypto.createSecretKey(text)),
  cipher: () => nodeCrypto.createCipheriv("aes-256-cbc", text, Buffer.alloc(16)),
  pem: () => nodeCrypto.createPrivateKey(text),
  scrypt: () => nodeCrypto.scryptSync(text, "salt", 16),
  comparison: () => nodeCrypto.timingSafeEqual(placeholder, placeholder),
};

export const expected = {
  ...Object.fromEntries(Object.keys(refused).map(name => [name, "E-secret-value"])),
  handle: ["secret", false],
  cloned: "a CryptoKey cannot be cloned",
  signed: 32,
  unsupported: ["E-unsupported", "E-unsupported"],
};

const codeOf = run => Promise.resolve().then(run).then(() => "no error", error => error.code);

export async function work() {
  const result = {};
  for (const [name, run] of Object.entries(refused)) result[name] = await codeOf(run);
  const handle = await subtle.importKey("raw", placeholder, hmac, true, ["sign"]);
  const aws = await subtle.importKey("raw", Buffer.from(`AWS4${text}`), hmac, false, ["sign"]);
  const signature = await subtle.sign("HMAC", aws, Buffer.from("request"));
  return {
    ...result,
    handle: [handle.type, handle.extractable],
    cloned: await Promise.resolve({ handle }).then(structuredClone).catch(error => error.message),
    signed: signature.byteLength,
    unsupported: [await codeOf(() => nodeCrypto.createHash("sha3-256")), await codeOf(() => nodeCrypto.generatePrimeSync(8))],
  };
}
