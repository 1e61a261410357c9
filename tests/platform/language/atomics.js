// `Atomics` on arrays that are not shared.

function attempt(run) {
  try {
    return String(run());
  } catch (error) {
    return error.name;
  }
}

export async function work(pause) {
  const results = [`${Atomics}`, Object.keys(Atomics), [3, 4, "8"].map(Atomics.isLockFree)];
  const arrays = [Int8Array, Uint32Array, Int32Array, BigUint64Array, Uint8ClampedArray, Float64Array, Array];
  for (const array of arrays.map(Type => new Type(2))) {
    for (const name of ["store", "add", "sub", "or", "and", "xor", "exchange", "load", "notify", "wait"]) {
      for (const value of [300.7, -5, 2 ** 60, "9", -(2n ** 65n) - 3n]) {
        results.push(`${name} ${attempt(() => Atomics[name](array, 1, value))} ${array}`);
      }
    }
    await pause();
    for (const [expected, next] of [["0", "-1"], ["5", "6"], ["-1", "7"]]) {
      results.push(attempt(() => Atomics.compareExchange(array, 0, expected, next)), `${array}`);
    }
    results.push([-1, 2, "1.5", undefined].map(index => attempt(() => Atomics.load(array, index))));
  }
  return results;
}
