// Converts the values that only workers exchange, such as dates and maps, to and from JSON in which they are tagged.
// The tags are those of the VM's `data::tagged`.

const TAG = "$troupe:tag";

const tag = (name, ...parts) => ({ [TAG]: name, parts });
const mapValues = (object, convert) => Object.fromEntries(Object.entries(object).map(([key, it]) => [key, convert(it)]));

function tagBytes(value) {
  const bytes = ArrayBuffer.isView(value) ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength) : new Uint8Array(value);
  return tag("Bytes", btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join("")), value[Symbol.toStringTag]);
}

/** Returns a value in which the parts that JSON would lose are tagged. */
export function tagged(value) {
  if (typeof value === "bigint") return tag("BigInt", String(value));
  if (typeof value === "number") return Number.isFinite(value) ? value : tag("Number", String(value));
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(item => (item === undefined ? tag("undefined") : tagged(item)));
  if (value instanceof Date) return tag("Date", Number.isNaN(value.getTime()) ? null : value.getTime());
  if (value instanceof Map) return tag("Map", ...Array.from(value, tagged));
  if (value instanceof Set) return tag("Set", ...Array.from(value, tagged));
  if (value instanceof ArrayBuffer || ArrayBuffer.isView(value)) return tagBytes(value);
  if (value instanceof Error) return tag("Error", { name: value.name, message: value.message, ...mapValues(value, tagged) }, {});
  return typeof value.toJSON === "function" ? value : mapValues(value, tagged);
}

function bytesOf(base64, kind) {
  const { buffer } = Uint8Array.from(atob(base64), letter => letter.charCodeAt(0));
  return kind === "ArrayBuffer" ? buffer : new (globalThis[kind] ?? Uint8Array)(buffer);
}

const REVIVERS = {
  undefined: () => undefined,
  Number: ([text]) => Number(text),
  Date: ([time]) => new Date(time ?? NaN),
  BigInt: ([digits]) => BigInt(digits),
  Map: entries => new Map(entries),
  Set: values => new Set(values),
  Bytes: ([base64, kind]) => bytesOf(base64, kind),
  Error: ([fields, hidden]) => Object.assign(new Error(), fields, hidden),
};

/** Reverses `tagged`. For any other tag, the first part is the value's JSON form. */
export function revived(value) {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(revived);
  if (!(TAG in value)) return mapValues(value, revived);
  const parts = value.parts.map(revived);
  return REVIVERS[value[TAG]] ? REVIVERS[value[TAG]](parts) : parts[0];
}
