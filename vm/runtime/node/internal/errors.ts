// Errors with the codes of Node.js, and the error for what workers cannot do.

export function coded<Failure extends Error>(error: Failure, code: string): Failure & { code: string } {
  return Object.assign(error, { code });
}

export function invalidType(name: string, expected: string, value: unknown): TypeError {
  const received = value === null || value === undefined ? value : `type ${typeof value}`;
  const message = `The "${name}" argument must be ${expected}. Received ${received}`;
  return coded(new TypeError(message), "ERR_INVALID_ARG_TYPE");
}

export function outOfRange(name: string, expected: string, value: unknown): RangeError {
  const message = `The value of "${name}" is out of range. It must be ${expected}. Received ${String(value)}`;
  return coded(new RangeError(message), "ERR_OUT_OF_RANGE");
}

export function requireFunction(name: string, value: unknown): void {
  if (typeof value !== "function") throw invalidType(name, "of type function", value);
}

export function requireInteger(name: string, value: unknown, least: number, most: number): number {
  if (typeof value !== "number") throw invalidType(name, "of type number", value);
  if (!Number.isInteger(value)) throw outOfRange(name, "an integer", value);
  if (value < least || value > most) throw outOfRange(name, `>= ${least} and <= ${most}`, value);
  return value;
}

export function abortError(signal: AbortSignal): Error {
  const error = new Error("The operation was aborted", { cause: signal.reason });
  return Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
}

/** Returns the error for a feature that workers lack. It names the innermost package on the stack. */
export function unsupported(feature: string, remedy: string = "move that code into a service"): Error {
  const caller = /npm:((?:@[^/\s]+\/)?[^/\s]+)\//.exec(new Error().stack ?? "")?.[1];
  const subject = caller ? `the package \`${caller}\` uses ${feature}, which` : feature;
  return coded(new Error(`${subject} is not available in workers; ${remedy}`), "E-unsupported");
}

/** Returns functions of a module that throw when they are called or constructed. */
export function refusals(module: string, names: string, remedy?: string): Record<string, () => never> {
  const refusal = (name: string) =>
    function (): never {
      throw unsupported(`\`${name}\` of \`node:${module}\``, remedy);
    };
  return Object.fromEntries(names.split(" ").map(name => [name, refusal(name)]));
}
