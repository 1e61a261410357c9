// Closures and the variables that they see: before, inside and after the declaration.
/* oxlint-disable no-unused-vars, no-unassigned-vars, no-class-assign -- These forms are the subject of the test. */

/** Returns the result of a function, or the class of its error. */
function outcome(run) {
  try {
    return run();
  } catch (error) {
    return error.constructor.name;
  }
}

const CASES = {
  selfReference() {
    const factorial = function (n) { return n ? n * factorial(n - 1) : 1; };
    const chosen = factorial(0) ? null : function () { return chosen; };
    let steps = function* (n) { if (n) yield* steps(n - 1); yield n; };
    return [factorial(5), chosen, [...steps(2)]];
  },
  defaults() {
    const later = (first = () => second, second = 2) => first();
    const own = (read = () => read) => typeof read();
    const changed = (read = () => value, value = 1) => ((value = 3), read());
    const rest = (read = () => others, ...others) => read();
    return [later(), own(), changed(), rest(undefined, 4)];
  },
  earlyParameters() {
    return [
      (first = second, second = 1) => first,
      (first = (second = 2), second = 1) => [first, second],
      ({ value = value } = {}) => value,
      (first = (() => second)(), second = 1) => first,
      (first = others, ...others) => first,
      () => { try { throw {}; } catch ({ first = second, second = 1 }) { return first; } },
    ].map(outcome);
  },
  shadowedInDefault() {
    const name = "outer";
    function middle() {
      const greet = (who = name) => who;
      const name = "middle";
      return greet();
    }
    function body(read = () => CASES) {
      var CASES = "body";
      return [typeof read(), CASES];
    }
    return [name, middle(), body()];
  },
  switchInLoop() {
    const seen = [];
    for (const round of [0, 1]) {
      switch (round) {
        case 0:
          let value = "first";
          // falls through
        case 1:
          seen.push(outcome(() => value));
      }
    }
    return seen;
  },
  loopHead() {
    let read;
    for (const item of [(read = () => item)]) if (!item) return "unreachable";
    return outcome(read);
  },
  freshVar() {
    let count = 7;
    function start(first = count++) {
      var unset;
      return [first, typeof unset];
    }
    class Blocks {
      static { const used = 1; Blocks.first = used; }
      static { var unset; Blocks.second = typeof unset; }
    }
    return [start(), Blocks.second];
  },
  className() {
    const read = () => Early;
    class Early { static during = outcome(read); }
    class Replaced { static own() { return Replaced; } }
    const original = Replaced;
    Replaced = null;
    return [Early.during, original.own() === original];
  },
  catchParameter() {
    error = "before";
    try { throw "thrown"; } catch (error) { var error = "inside"; }
    return error;
  },
};

export async function work(pause) {
  const results = {};
  for (const [name, run] of Object.entries(CASES)) {
    results[name] = run();
    await pause();
  }
  return results;
}
