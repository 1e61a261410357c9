// A helper on the result of a generator is the only sign that this program needs the iterator helpers.

function* numbers() {
  yield* [1, 2, 3];
}

export const work = () => numbers().reduce((sum, n) => sum + n);
export const expected = 6;
