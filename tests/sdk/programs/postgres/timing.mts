// Prints the mean milliseconds of a new request and of a duplicate, for tests/operations/postgres_sizes.py.
import { randomBytes } from "node:crypto";
import { close, deliver, libraries } from "./libraries.mjs";

const newKeys = (length: number): string[] => Array.from({ length }, () => randomBytes(16).toString("hex"));

async function meanMs(keys: string[]): Promise<number> {
  const start = performance.now();
  for (const key of keys) await deliver(key, () => libraries.Pg(async () => 1));
  return (performance.now() - start) / keys.length;
}

await meanMs(newKeys(50));
const keys = newKeys(1000);
console.log(await meanMs(keys), await meanMs(keys));
await close();
