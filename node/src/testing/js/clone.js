// `structuredClone`, which the VM has built in and the test engine lacks.

export function structuredClone(root) {
  const copies = new Map();
  const copy = value => {
    if (typeof value === "function" || typeof value === "symbol") throw new TypeError(`cannot clone a ${typeof value}`);
    if (typeof value !== "object" || value === null) return value;
    if (copies.has(value)) return copies.get(value);
    const result = empty(value);
    copies.set(value, result);
    if (value instanceof Map) for (const [key, item] of value) result.set(copy(key), copy(item));
    else if (value instanceof Set) for (const item of value) result.add(copy(item));
    else if (!ArrayBuffer.isView(value)) for (const [key, item] of Object.entries(value)) result[key] = copy(item);
    return result;
  };
  const empty = value => {
    if (Array.isArray(value)) return Object.assign([], { length: value.length });
    if (value instanceof Map) return new Map();
    if (value instanceof Set) return new Set();
    if (value instanceof Date) return new Date(value);
    if (value instanceof RegExp) return new RegExp(value);
    if (value instanceof ArrayBuffer) return value.slice(0);
    if (value instanceof Error) return new (globalThis[value.name] ?? Error)(value.message);
    if (!ArrayBuffer.isView(value)) return {};
    return new globalThis[value[Symbol.toStringTag]](copy(value.buffer), value.byteOffset, "length" in value ? value.length : value.byteLength);
  };
  return copy(root);
}
