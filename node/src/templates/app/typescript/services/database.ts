// The PostgreSQL server at DATABASE_URL, or else an embedded PostgreSQL in .data/.

import type { SqlDatabase } from "@troupe/sdk";
import pg from "pg";

export const { database, close } = await open(process.env.DATABASE_URL);

await database.query(`DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('schema')); -- several processes can start at once
  CREATE TABLE IF NOT EXISTS charges (
    id text PRIMARY KEY,
    order_id text NOT NULL,
    cents integer NOT NULL,
    refunded boolean NOT NULL DEFAULT false
  );
END $$`);

async function open(url?: string): Promise<{ database: SqlDatabase; close(): Promise<void> }> {
  if (!url || url === "memory://") {
    if (!url) console.warn("DATABASE_URL is not set; using PGlite in .data/");
    const { inMemory, onDisk } = await import("./embedded.ts");
    const embedded = await (url ? inMemory() : onDisk(".data"));
    return { database: embedded, close: () => embedded.close() };
  }
  // Without a listener, a lost connection would end the process.
  const pool = new pg.Pool({ connectionString: url }).on("error", error => console.error(error.message));
  return { database: pool, close: () => pool.end() };
}
