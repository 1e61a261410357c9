// The TypeScript tests of tests/operations/postgres_helper.py.
import assert from "node:assert/strict";
import { after, beforeEach, describe, mock, test } from "node:test";
import { type TransactionOptions, transaction } from "@troupe/sdk";
import { drizzle } from "drizzle-orm/node-postgres";
import pg from "pg";
import { type Query, close, deliver, knex, kysely, libraries, pool, postgresJs, url } from "./libraries.mjs";

const INSERT = "INSERT INTO orders DEFAULT VALUES RETURNING id";
const insert = async (query: Query): Promise<unknown> => (await query(INSERT))[0].id;
const count = async (table: string): Promise<number> => Number((await pool.query(`SELECT count(*) FROM ${table}`)).rows[0].count);
let prunes = false;
mock.method(Math, "random", () => (prunes ? 0 : 0.5));

beforeEach(async () => {
  prunes = false;
  await pool.query("DROP SCHEMA IF EXISTS troupe CASCADE; TRUNCATE orders RESTART IDENTITY");
});
after(close);

for (const [library, transact] of Object.entries(libraries)) describe(library, () => {
  const run = (key: string, work = insert, options?: TransactionOptions) => deliver(key, () => transact(work, options));

  test("concurrent duplicates write once, and once more after the result has expired", async () => {
    assert.deepEqual(await Promise.all([run("a"), run("a"), run("a")]), [1, 1, 1]);
    await pool.query("UPDATE troupe.transactions SET expires_at = now()");
    assert.deepEqual(await Promise.all([run("a"), run("a"), run("a")]), [2, 2, 2]);
    assert.equal(await count("orders"), 2);
  });

  test("a failure, a caught failure and a rollback store nothing", async () => {
    await run("first");
    await assert.rejects(run("a", query => insert(query).then(() => query("SELECT 1 / 0"))));
    await assert.rejects(run("a", query => insert(query).then(() => query("SELECT 1 / 0")).catch(() => 1)));
    await assert.rejects(run("a", query => insert(query).then(() => query("ROLLBACK"))));
    assert.deepEqual([await count("orders"), await count("troupe.transactions")], [1, 1]);
  });

  for (const late of ["SELECT 1 / 0", "ROLLBACK"]) test(`a ${late} just before the commit is no success`, async () => {
    const written = await run("a", async query => {
      await insert(query);
      query("SELECT 1").then(() => query(late)).catch(() => {});
    }).then(() => 1, () => 0);
    assert.equal(await count("orders"), written);
  });

  test("a statement after the rollback is refused", async () => {
    let leaked!: Query;
    await assert.rejects(run("a", query => (leaked = query)("SELECT 1 / 0")));
    await assert.rejects(insert(leaked));
  });

  test("the isolation level applies to one transaction", async () => {
    const level = async (query: Query) => (await query("SELECT current_setting('transaction_isolation') AS level"))[0].level;
    assert.equal(await run("a", level, { isolationLevel: "serializable" }), "serializable");
    assert.equal(await run("b", level), "read committed");
  });

  test("serializable transactions do not conflict over their results", async () => {
    await run("first");
    await pool.query("ANALYZE troupe.transactions");
    await Promise.all([..."abcdefgh"].map(key => run(key, insert, { isolationLevel: "serializable" })));
  });

  test("expired results are deleted", async () => {
    await run("kept");
    await pool.query("INSERT INTO troupe.transactions SELECT n, '1', now() FROM generate_series(1, 1001) n");
    prunes = true;
    await run("a");
    assert.equal(await count("troupe.transactions"), 3);
  });
});

for (const collation of ["default", "C"]) test(`a released table with the collation ${collation} is never scanned`, async () => {
  await pool.query(`CREATE SCHEMA troupe;
    CREATE TABLE troupe.transactions (key text COLLATE "${collation}" PRIMARY KEY, result text, expires_at timestamptz NOT NULL);
    CREATE INDEX ON troupe.transactions (expires_at);
    INSERT INTO troupe.transactions SELECT '["","' || n || '",""]', n, now() + (10000 - n) * interval '1 hour' FROM generate_series(1, 20000) n;
    ANALYZE troupe.transactions`);
  const options = "-c session_preload_libraries=auto_explain -c auto_explain.log_min_duration=0 -c auto_explain.log_level=notice";
  const explained = new pg.Pool({ connectionString: url, options, max: 1, allowExitOnIdle: true });
  let plans = "";
  explained.on("connect", client => client.on("notice", notice => (plans += notice.message)));
  const run = (key: string) => deliver(key, () => transaction(explained, async () => "new"));
  prunes = true;
  assert.deepEqual([await run("7"), await run("10001"), await run("unknown")], [7, "new", "new"]);
  assert.match(plans, /Index Cond: \(key =/);
  assert.doesNotMatch(plans, /Seq Scan/);
});

test("a query builder can be the result", async () => {
  const rows: { id: number }[][] = [
    await deliver("a", () => transaction(kysely, tx => tx.insertInto("orders").values({ id: 7 }).returning("id").execute())),
    await deliver("b", () => transaction(knex, tx => tx<{ id: number }>("orders").select("id"))),
    await deliver("c", () => transaction(postgresJs, tx => tx<{ id: number }[]>`SELECT id FROM orders`)),
  ];
  assert.deepEqual(rows, Array(3).fill([{ id: 7 }]));
});

test("the rollback method of a library is no success", async () => {
  await assert.rejects(deliver("a", () => transaction(knex, async tx => void (await tx.rollback()))), /by itself/);
  await assert.rejects(deliver("a", () => transaction(postgresJs, async tx => void (await tx.rollback()))));
});

test("other databases and open transactions are refused", async () => {
  const refuses = (database: any, error: RegExp) => assert.rejects(deliver("a", () => transaction(database, async () => 1)), error);
  await refuses(new (class Builder { transaction() {} })(), /support.*Builder/);
  await refuses(new (class Sequelize { transaction = (work: Function) => work({}); })(), /support.*Sequelize/);
  await refuses({ $transaction() {} }, /support.*Prisma/);
  const nested = (tx: unknown) => refuses(tx, /cannot commit inside/);
  await Promise.all([knex.transaction(nested), kysely.transaction().execute(nested), postgresJs.begin(nested), drizzle(pool).transaction(nested)]);
});

test("an unknown option warns once, and an unknown isolation level fails", async t => {
  const warn = t.mock.method(process, "emitWarning", () => {});
  const run = (options: object) => deliver("a", () => libraries.Pg(insert, options));
  assert.deepEqual([await run({ retention: "30d" }), await run({ retention: "30d" })], [1, 1]);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(String(warn.mock.calls[0].arguments[0]), /unknown option `retention`/);
  await assert.rejects(run({ isolationLevel: "snapshot" }), /must be one of/);
});
