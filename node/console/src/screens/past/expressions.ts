// Builds the text of expressions. Only the node evaluates them.

/** The location of a value: the index of a state, followed by keys and indexes. */
export type StatePath = (string | number)[];

const FUNCTION = /^\s*(\([\p{L}\p{N}_$,\s]*\)|[\p{L}\p{N}_$]+)\s*=>/u;
const IDENTIFIER = /^[\p{L}_$][\p{L}\p{N}_$]*$/u;

/** Wraps an expression in `(s, w) => …`, unless it is already a function. */
export function toFunction(text: string): string {
  return FUNCTION.test(text) ? text : `(s, w) => (${text})`;
}

/** Formats keys and indexes as property accesses, as in `.items[0]["unit price"]`. */
export function formatAccess(keys: StatePath): string {
  return keys.map((key) => (IDENTIFIER.test(String(key)) ? `.${key}` : `[${JSON.stringify(key)}]`)).join("");
}

/** Returns the expression that reads a value, as in `s.items[0]`. */
export function pathExpression([state = 0, ...keys]: StatePath): string {
  return (state === 0 ? "s" : `w.states[${state}]`) + formatAccess(keys);
}

/** Returns a short name for a value, as in `items[0]`. */
export function pathLabel(path: StatePath): string {
  return pathExpression(path).replace(/^s\./, "").replace(/^s\b/, "state");
}

/** Returns a function whose result changes whenever the value does, also if the value appears or disappears. */
export function watchFunction(path: StatePath): string {
  const access = path.map((key) => `?.[${JSON.stringify(key)}]`).join("");
  return `(s, w) => String(JSON.stringify(w.states${access}))`;
}
