// Built-ins that a program names only in strings, as libraries do that keep their own copies of all of them.

const copied = ["Atomics", "FinalizationRegistry", "WeakRef"].map(name => Reflect.ownKeys(globalThis[name]));

export const work = () => copied.map(keys => [keys.includes("load"), keys.includes("prototype")]);
