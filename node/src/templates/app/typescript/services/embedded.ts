// PGlite, a PostgreSQL that runs inside this process, for development and tests.

import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { setFlagsFromString } from "node:v8";
import { PGlite } from "@electric-sql/pglite";

// Optimizing PGlite's WebAssembly would add seconds to each start and exit.
setFlagsFromString("--liftoff-only");

export const inMemory = (): Promise<PGlite> => PGlite.create();

export async function onDisk(directory: string): Promise<PGlite> {
  const [data, draft] = [`${directory}/postgres`, `${directory}/draft`];
  await lock(`${directory}/lock`);
  if (!existsSync(data)) {
    console.warn(`creating a database in ${data}`);
    // An interrupted first start must not leave half a database.
    rmSync(draft, { recursive: true, force: true });
    await (await PGlite.create(draft)).close();
    renameSync(draft, data);
  }
  return PGlite.create(data);
}

/** Two processes would corrupt the files. Each listens on a socket, which stops answering even if it is killed. */
async function lock(directory: string): Promise<void> {
  const own = crypto.randomUUID();
  mkdirSync(directory, { recursive: true });
  await once(createServer(socket => socket.destroy()).listen(`${directory}/${own}`).unref(), "listening");
  for (const other of readdirSync(directory).filter(name => name !== own)) {
    const path = `${directory}/${other}`;
    const isStale = await once(connect(path), "connect").then(() => false, error => /ECONNREFUSED|ENOENT|ENOTSOCK/.test(error.code));
    if (!isStale) throw new Error("another process uses the embedded database; stop it, or set DATABASE_URL");
    rmSync(path, { force: true });
  }
}
