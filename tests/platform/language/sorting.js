// Comparators that treat equal items as unequal. The standard leaves their result open, but packages depend on that of Node.js.

const COMPARATORS = [
  (a, b) => (a.key > b.key ? 1 : -1),
  (a, b) => (a.key >= b.key ? 1 : -1),
  (a, b) => (a.key > b.key ? -1 : 1),
  (a, b) => (a.key < b.key ? -1 : 0),
  () => -1,
  () => 1,
];

export async function work() {
  return [3, 20, 500].flatMap(length => {
    const items = Array.from({ length }, (_, id) => ({ id, key: (id * 7919) % 13 % length }));
    return COMPARATORS.map(compare => items.toSorted(compare).map(item => item.id).join());
  });
}
