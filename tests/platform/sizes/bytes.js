// Copies and searches of buffers that span many stored chunks.
import { Buffer } from "node:buffer";

export async function work(pause) {
  const photo = new Uint8Array(3_000_000).fill(7), marks = [0, 4095, 4096, 1_500_000, 2_999_999];
  for (const at of marks) photo[at] = 10;
  await pause();
  const view = photo.subarray(4000, 2_000_000), found = [];
  for (let at = view.indexOf(10); at >= 0; at = view.indexOf(10, at + 1)) found.push(at);
  for (let at = view.lastIndexOf(10); at > 0; at = view.lastIndexOf(10, at - 1)) found.push(at);
  found.push(...[11, 266, -246, 10.5, "10", NaN].map(value => photo.subarray(0, 5000).includes(value)), view.indexOf(10, -5), view.lastIndexOf(7, 0));
  const copy = new Uint8Array(photo.length + 10);
  for (let round = 0; round < 10; round++) copy.set(photo, round);
  copy.copyWithin(1, 4000, 9000);
  await pause();
  copy.set(copy.subarray(0, 10_000), 4090);
  return [found, copy.lastIndexOf(10), Buffer.from(copy.slice(4080, 4110)).toString("hex"), Buffer.from(copy).indexOf(10, 20_000)];
}
