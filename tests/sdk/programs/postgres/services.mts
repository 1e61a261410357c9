// The TypeScript services of tests/operations/postgres_orders.py.
import assert from "node:assert/strict";
import { RetryableError, context, serve, service, transaction } from "@troupe/sdk";
import { drizzle } from "drizzle-orm/node-postgres";
import { integer, pgTable, serial } from "drizzle-orm/pg-core";
import pg from "pg";
import { close, libraries, pool } from "./libraries.mjs";

const db = drizzle(pool);
const orders = pgTable("orders", { line: serial(), id: integer() });
const NOTE = "it's 100% :done \\ ✓";
const lost = new Set<number>();

/** Loses the first reply for some orders, as a crash after the commit would. */
function reply<Result>(id: number, result: Result): Result {
  if (id % 7 !== 0 || lost.has(id)) return result;
  lost.add(id);
  throw new RetryableError(`the reply of attempt ${context().attempt} is lost`);
}

const Pg = service("Pg", {
  async save(id: number) {
    const saved = await transaction(pool, async client => {
      const { rows } = await client.query<{ line: number }>("INSERT INTO orders (id) VALUES ($1) RETURNING line", [id]);
      return { line: rows[0].line, note: NOTE };
    });
    return reply(id, saved satisfies { line: number });
  },

  async mistakes() {
    const write = async (client: pg.PoolClient) => void (await client.query("INSERT INTO orders (id) VALUES (-1)"));
    const { rows } = await transaction(pool, client => client.query("SELECT 1 AS one"));
    assert.deepEqual(rows, [{ one: 1 }]);
    const attempts = [
      transaction(pool, write),
      transaction(new pg.Client() as any, write, { name: "client" }),
      transaction(pool, async client => void (await client.query("ROLLBACK")), { name: "ends" }),
      transaction(pool, client => write(client).then(() => 1n), { name: "result" }),
      transaction(pool, client => write(client).then(() => "x".repeat(9e6)), { name: "size" }),
    ];
    return Promise.all(attempts.map(attempt => attempt.then(() => "accepted", error => error.message)));
  },
});

const Drizzle = service("Drizzle", {
  async save(id: number) {
    const saved = await transaction(db, async tx => {
      const [{ line }] = await tx.insert(orders).values({ id }).returning();
      return { line, note: NOTE };
    });
    return reply(id, saved satisfies { line: number });
  },

  /** Loses the only connection of a pool just before BEGIN. The next transaction must get a new one. */
  async mistakes() {
    const single = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 1, connectionTimeoutMillis: 20_000 });
    single.once("acquire", client => void (client as unknown as pg.Client).end());
    const attempt = () => transaction(drizzle(single), async () => "accepted").catch(error => error.message);
    const outcomes = [await attempt(), await attempt()];
    await single.end();
    return outcomes;
  },
});

const others = ["Kysely", "Knex", "PostgresJs"].map(name => service(name, {
  async save(id: number) {
    return reply(id, await libraries[name](async query => {
      const [{ line }] = await query(`INSERT INTO orders (id) VALUES (${id}) RETURNING line`);
      return { line, note: NOTE };
    }));
  },
}));

await serve([Pg, Drizzle, ...others]);
await close();
