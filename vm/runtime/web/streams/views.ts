// Finds the type of a buffer's view without reading properties that a script can replace.

export interface ViewType {
  new (buffer: ArrayBuffer, offset: number, length: number): ArrayBufferView;
  BYTES_PER_ELEMENT?: number;
}

const typedArrayName = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Uint8Array.prototype), Symbol.toStringTag)!.get!;

const TYPES: Record<string, ViewType> = {
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
};

export function typeOf(view: ArrayBufferView): ViewType {
  const name: string | undefined = typedArrayName.call(view);
  if (name === undefined) return DataView;
  // Not every program has `Float16Array`.
  return TYPES[name] ?? (view.constructor as ViewType);
}

export function elementSizeOf(type: ViewType): number {
  return type.BYTES_PER_ELEMENT ?? 1;
}

/** Returns the number of elements. */
export function lengthOf(view: ArrayBufferView): number {
  return view.byteLength / elementSizeOf(typeOf(view));
}

/** Detaches a buffer, and returns a new one with its bytes. */
export function take(buffer: ArrayBufferLike): ArrayBuffer {
  return (requireAttached(buffer) as ArrayBuffer).transferToFixedLength();
}

export function requireAttached(buffer: ArrayBufferLike): ArrayBufferLike {
  if ((buffer as ArrayBuffer).detached) throw new TypeError("the buffer is detached");
  return buffer;
}

export function copyOf(view: ArrayBufferView): Uint8Array {
  return new Uint8Array(runtime.joinBytes(view as BufferSource));
}
