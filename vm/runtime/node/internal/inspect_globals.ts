// Lends the inspection library the globals that it copies while it loads, and never uses.

const placeholders = { Atomics: {}, FinalizationRegistry: class {}, WeakRef: class {} };
const missing = Object.entries(placeholders).filter(([name]) => !(name in globalThis));

Object.assign(globalThis, Object.fromEntries(missing));

export function removePlaceholders(): void {
  for (const [name] of missing) Reflect.deleteProperty(globalThis, name);
}
