// PGlite, a PostgreSQL that runs inside this process, for development and tests.

import { existsSync, mkdirSync, openSync, renameSync, rmSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { PGlite } from "@electric-sql/pglite";

// Optimizing PGlite's WebAssembly would add seconds to each start and exit.
setFlagsFromString("--liftoff-only");

export const inMemory = (): Promise<PGlite> => PGlite.create();

export async function onDisk(directory: string): Promise<PGlite> {
  const { tryLock } = await import("fs-native-extensions");
  const [data, draft] = [`${directory}/postgres`, `${directory}/draft`];
  mkdirSync(directory, { recursive: true });
  // Two processes would corrupt the files. The lock ends with this process, even if it is killed.
  if (!tryLock(openSync(`${directory}/lock`, "a"))) {
    throw new Error(`another process uses the database in ${directory}; stop it, or set DATABASE_URL`);
  }
  if (!existsSync(data)) {
    // An interrupted first start must not leave half a database.
    console.log(`creating a database in ${data}`);
    rmSync(draft, { recursive: true, force: true });
    await (await PGlite.create(draft)).close();
    renameSync(draft, data);
  }
  return PGlite.create(data);
}
