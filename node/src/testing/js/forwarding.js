// Calls the VM's built-ins from the test engine, with JSON between them. Both engines evaluate this module.

const CHUNK_BYTES = 4096;

function encode(value) {
  if (value === undefined) return ["undefined"];
  if (typeof value === "number") return ["number", String(value)];
  if (typeof value !== "object" || value === null) return ["plain", value];
  if (Array.isArray(value)) return ["array", value.map(encode)];
  if (value instanceof ArrayBuffer) return encodeBytes(new Uint8Array(value));
  if (ArrayBuffer.isView(value)) return encodeBytes(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  return ["object", Object.entries(value).map(([key, part]) => [key, encode(part)])];
}

function encodeBytes(bytes) {
  const chunks = [];
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
    chunks.push(String.fromCharCode(...bytes.subarray(at, at + CHUNK_BYTES)));
  }
  return ["bytes", chunks.join("")];
}

function decode([kind, content]) {
  if (kind === "number") return Number(content);
  if (kind === "array") return content.map(decode);
  if (kind === "object") return Object.fromEntries(content.map(([key, part]) => [key, decode(part)]));
  if (kind !== "bytes") return content;
  const bytes = new Uint8Array(content.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = content.charCodeAt(at);
  return bytes.buffer;
}

/** Returns a function that calls a built-in of the VM. `send` passes a request to `respond`, and returns its result. */
export const forwarded = (send, owner, name) => (...values) => {
  const { result, error } = decode(JSON.parse(send(JSON.stringify(encode([owner, name, values])))));
  if (error) throw new (globalThis[error.name] ?? Error)(error.message);
  return result;
};

/** Runs in the VM, and calls the built-in that `find` returns for a request. */
export function respond(request, find) {
  const [owner, name, values] = decode(JSON.parse(request));
  try {
    return JSON.stringify(encode({ result: find(owner, name)(...values) }));
  } catch (error) {
    const { name, message } = Object(error);
    return JSON.stringify(encode({ error: { name, message } }));
  }
}
