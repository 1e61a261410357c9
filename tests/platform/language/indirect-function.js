// Libraries probe `Function` indirectly to choose between generated code and a fallback, which is faster here.

function outcome(run) {
  try {
    return run();
  } catch (error) {
    return error.code ?? error.name;
  }
}

/** Calls the constructor as lodash does. */
const through = Function => Function("return 2")();

export function work() {
  const Alias = Function;
  let assigned;
  return [
    outcome(() => Function("return 1")()),
    outcome(() => new Alias("return 1")()),
    outcome(() => {
      assigned = Function;
      return new assigned("return 4")();
    }),
    outcome(() => through(Function)),
    outcome(() => through(() => () => 3)),
    outcome(() => Function("class A { #a }")),
  ];
}

export const expected = [1, "EvalError", 4, 2, 3, "E-unsupported"];
