// The symbols of explicit resource management.
// @triggers Symbol.dispose Symbol.asyncDispose

for (const name of ["dispose", "asyncDispose"]) {
  if (!(name in Symbol)) Object.defineProperty(Symbol, name, { value: Symbol(`Symbol.${name}`) });
}
