// Inconsistent comparators. The standard leaves their result open, but packages depend on that of Node.js.

function generator(seed) {
  return () => (seed = (seed * 48271) % 2147483647);
}

const comparators = [
  () => (a, b) => (a.key > b.key ? 1 : -1),
  () => (a, b) => (a.key >= b.key ? 1 : -1),
  () => (a, b) => (a.key < b.key ? -1 : 0),
  () => (a, b) => a.optional - b.optional,
  next => (a, b) => (next() % 20 === 0 ? b.key - a.key : a.key - b.key),
  next => () => (next() % 2) - 0.5,
  () => () => -1,
  () => () => 1,
];

// Long sorted stretches make a merge gallop, from either end.
const shapes = next => [() => next() % 13, id => (id % 150) + (next() % 4), id => Math.floor(id / 20) * 7919 % 23, id => -id + (next() % 9)];

export async function work() {
  const next = generator(1);
  return [2, 3, 20, 64, 129, 700].flatMap(length => shapes(next).flatMap(shape => {
    const items = Array.from({ length }, (_, id) => {
      const key = shape(id);
      return { id, key, optional: id % 7 === 1 ? undefined : key };
    });
    // Each sort has its own generator, because one that finds the items in order asks about their ties once more.
    return comparators.map(create => items.toSorted(create(generator(length))).reduce((hash, { id }) => (hash * 31 + id) % 1000003, 0));
  }));
}
