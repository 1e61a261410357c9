// Provides the functions that generated programs call. It runs in both engines, and also in restricted programs, so it
// uses only their subset of the language.

const BODY_FUEL = 30;
const CLOSURE_FUEL = 6;
const CLOSURES_MAX = 10;
const WAITS_MAX = 5;

/** @type {(value: unknown, isNested?: boolean) => string} Describes a value without running any of its code. */
function show(value, isNested) {
  if (typeof value === "function") return "function";
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null) return Object.is(value, -0) ? "-0" : String(value);
  // Engines word their messages differently.
  if (value instanceof Error) return value.name;
  if (!Array.isArray(value)) return `{${Object.keys(value).join()}}`;
  return isNested ? "array" : `[${value.map(item => show(item, true)).join()}]`;
}

/** @typedef {ReturnType<typeof createProbe>} Probe */
export function createProbe() {
  const lines = [];
  const closures = [];
  let [fuel, turns, waits, called] = [BODY_FUEL, 0, 0, 0];
  let wait;
  return {
    lines,
    /** Logs a value and returns it. */
    log(value) {
      lines.push(show(value));
      return value;
    },
    /** Logs a value and returns a number, which is safe in any expression. */
    note: value => lines.push(show(value)),
    /** Returns true a limited number of times, which bounds loops and recursion. */
    fuel: () => fuel-- > 0,
    /** Returns 1, 2, 0, 1, and so on. */
    turn: () => ++turns % 3,
    /** Keeps a closure, to be called after the body. */
    later: closure => (closures.length < CLOSURES_MAX ? closures.push(closure) : 0),
    /** Ends the turn. It does nothing at deploy time, or after the first few waits, which dominate the cost. */
    pause: () => (wait && waits++ < WAITS_MAX ? wait() : undefined),
    enableWaits(implementation) {
      wait = implementation;
    },
    hasClosure: () => called < closures.length,
    callClosure() {
      const closure = closures[called++];
      fuel = CLOSURE_FUEL;
      return closure();
    },
  };
}

/** @type {(program: (probe: Probe) => void) => string[]} Runs a program that cannot wait, and returns its log. */
export function runRestricted(program) {
  const probe = createProbe();
  const attempt = action => {
    try {
      probe.log(action(probe));
    } catch (error) {
      probe.log(error);
    }
  };
  attempt(program);
  while (probe.hasClosure()) attempt(probe.callClosure);
  return probe.lines;
}
