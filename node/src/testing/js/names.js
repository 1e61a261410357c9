// Makes a misspelled property of a test API object throw an error with a suggestion, instead of being `undefined`.

const closest = globalThis.__closest;
delete globalThis.__closest;

// Properties that the engine and the built-in modules probe on arbitrary values.
const ASKED = new Set(["then", "toJSON", "$address", "length"]);

/** Returns a prototype that throws for names not in `names()`. `what` describes the object in the error. */
export function refusing(what, names, base = Object.prototype) {
  return new Proxy(base, {
    get(target, key, receiver) {
      if (typeof key === "symbol" || ASKED.has(key) || key in target) return Reflect.get(target, key, receiver);
      const near = closest(key, names());
      throw new TypeError(`${what} has no \`${key}\`: ${near === undefined ? `expected one of ${names().join(", ")}` : `did you mean \`${near}\`?`}`);
    },
  });
}

/** Makes instances of a class throw for unknown names. `more` lists their own properties. */
export function strict(made, what, more = []) {
  const own = Object.getOwnPropertyNames(made.prototype).filter(name => name !== "constructor");
  Object.setPrototypeOf(made.prototype, refusing(what, () => [...own, ...more]));
}
