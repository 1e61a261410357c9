// Idioms for arrays, at sizes where quadratic work would exceed the limits. Each fits the default limits of a turn.

const COUNT = 100_000;
const shuffled = () => Array.from({ length: COUNT }, (_, n) => (n * 7919) % 100_003);

export async function work(pause) {
  const queue = [0];
  let visited = 0;
  while (queue.length > 0) {
    const node = queue.shift();
    if (node < COUNT / 2) queue.push(2 * node + 1, 2 * node + 2);
    visited = (visited * 31 + node) % 1_000_003;
    if (node === COUNT / 2) await pause();
  }
  await pause();
  for (let n = 0; n < COUNT; n++) queue.unshift(n);
  while (queue.length > 3) queue.splice(0, 1);
  await pause();
  const numbers = shuffled().sort((a, b) => a - b).slice(500, 505);
  await pause();
  const texts = shuffled().map(String).sort().slice(500, 505);
  await pause();
  const cache = new Map(Array.from({ length: COUNT / 2 }, (_, n) => [n, n]));
  for (let n = 0; n < COUNT / 2; n++) {
    cache.delete(cache.keys().next().value);
    cache.set(COUNT + n, n);
  }
  const oldest = cache.keys().next().value;
  cache.clear();
  await pause();
  const rows = JSON.parse(`[${'{"id":1,"name":"Zoë"},'.repeat(COUNT / 2)}null]`);
  return [visited, queue, numbers, texts, oldest, rows.length, rows.at(-2)];
}
