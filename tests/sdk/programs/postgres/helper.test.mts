// The TypeScript tests of tests/operations/postgres_helper.py.
import assert from "node:assert/strict";
import { after, beforeEach, describe, mock, test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { PGlite } from "@electric-sql/pglite";
import { type TransactionOptions, transaction } from "@troupe/sdk";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOnPostgresJs } from "drizzle-orm/postgres-js";
import createKnex from "knex";
import pg from "pg";
import postgres from "postgres";
import { type Query, close, deliver, knex, kysely, libraries, pool, postgresJs, url } from "./libraries.mjs";

const INSERT = "INSERT INTO orders DEFAULT VALUES RETURNING id";
const DAY_MS = 86_400_000;
const insert = async (query: Query): Promise<unknown> => (await query(INSERT))[0].id;
const count = async (table: string): Promise<number> => Number((await pool.query(`SELECT count(*) FROM ${table}`)).rows[0].count);
let prunes = false;
mock.method(Math, "random", () => (prunes ? 0 : 0.5));

beforeEach(async () => {
  prunes = false;
  await pool.query("DROP SCHEMA IF EXISTS troupe CASCADE; TRUNCATE orders, app.notes RESTART IDENTITY");
});
after(close);

for (const [library, transact] of Object.entries(libraries)) describe(library, () => {
  const run = (key: string, work = insert, options?: TransactionOptions) => deliver(key, () => transact(work, options));

  test("concurrent duplicates write once, and once more after their key has expired", async () => {
    assert.deepEqual(await Promise.all([run("a"), run("a"), run("a")]), [1, 1, 1]);
    await pool.query("UPDATE troupe.transactions SET expires_at = now() - interval '91 days'");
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

  for (const change of ["ROLE", "SESSION AUTHORIZATION"]) test(`SET LOCAL ${change} lasts until the commit, and needs no grant`, async () => {
    const write = async (query: Query) => {
      await query(`SET LOCAL ${change} tenant`);
      await query("SET LOCAL search_path = app");
      return (await query("INSERT INTO notes DEFAULT VALUES RETURNING id"))[0].id;
    };
    assert.deepEqual([await run("a", write), await run("a", write), await run("b")], [1, 1, 1]);
    assert.deepEqual((await pool.query("SELECT author, committer FROM app.notes")).rows, [{ author: "tenant", committer: "tenant" }]);
  });

  test("a duplicate gets the same result", async () => {
    for (const [key, result] of [{ snake_case: ['{"a":1}'] }, [1], "12", "✓", null].entries()) {
      assert.deepEqual([await run(`${key}`, async () => result), await run(`${key}`)], [result, result]);
    }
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

  test("a duplicate whose result has expired writes nothing, before and after pruning", async () => {
    const age = (days: number) => pool.query(`UPDATE troupe.transactions SET expires_at = expires_at - interval '${days} days'`);
    await run("a");
    await age(8);
    await assert.rejects(run("a"), { name: "TroupeError", code: "E-result-expired" });
    prunes = true;
    await run("b");
    assert.deepEqual((await pool.query("SELECT result FROM troupe.transactions ORDER BY key")).rows, [{ result: "expired" }, { result: "2" }]);
    await age(88);
    await run("c");
    await assert.rejects(run("a"), { code: "E-result-expired" });
    await age(2);
    assert.equal(await run("a"), 4);
  });

  test("expired keys are deleted", async () => {
    await run("kept");
    await pool.query("INSERT INTO troupe.transactions SELECT n, 'expired', now() FROM generate_series(1, 1001) n");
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
  assert.deepEqual([await run("7"), await run("19001"), await run("unknown")], [7, "new", "new"]);
  assert.match(plans, /Index Cond: \(key =/);
  assert.doesNotMatch(plans, /Seq Scan/);
});

test("the result is saved with the role that the connection had", async t => {
  const gateway = new pg.Pool({ connectionString: url.replace("postgres@", "gateway@"), options: "-c role=postgres" });
  t.after(() => gateway.end());
  await deliver("a", () => transaction(gateway, async client => void (await client.query("SET LOCAL ROLE tenant"))));
  assert.equal(await count("troupe.transactions"), 1);
});

test("transforms apply to the function's statements only", async t => {
  const wrap = (value: unknown) => ({ wrapped: value });
  const hooked = createKnex({ client: "pg", connection: url, postProcessResponse: answer => wrap(answer.rows) });
  const sql = postgres(url, { onnotice() {}, transform: { value: wrap, row: wrap } });
  t.after(() => Promise.all([hooked.destroy(), sql.end()]));
  const plugin = { transformQuery: ({ node }: any) => node, transformResult: async ({ result }: any) => ({ rows: [wrap(result.rows)] }) };
  const cases: [unknown, () => Promise<unknown>][] = [
    [wrap([{ id: 1 }]), () => transaction(hooked, async tx => tx.raw(INSERT))],
    [[wrap({ id: wrap(2) })], () => transaction(sql, async tx => tx.unsafe(INSERT))],
    [[wrap({ id: wrap(3) })], () => transaction(drizzleOnPostgresJs(sql), async tx => tx.execute(INSERT))],
    [[wrap([{ id: 4 }])], () => transaction(kysely.withPlugin(plugin), tx => tx.insertInto("orders").defaultValues().returning("id").execute())],
  ];
  for (const [key, [result, handler]] of cases.entries()) {
    assert.deepEqual([await deliver(`${key}`, handler), await deliver(`${key}`, handler)], [result, result]);
  }
  assert.equal(await count("orders"), cases.length);
});

test("postgres.js keeps its fragments and savepoints, and prepares nothing", async t => {
  const sql = postgres(url, { onnotice() {}, max: 1 });
  t.after(() => sql.end());
  const prepared = await deliver("a", () => transaction(sql, async tx => {
    await tx.savepoint(inner => inner`INSERT INTO orders VALUES (1 / ${0})`).catch(() => {});
    await tx.savepoint(inner => inner`INSERT INTO ${inner("orders")} ${inner({ id: 1 })}`);
    await tx`INSERT INTO orders ${tx`VALUES (${2})`}`;
    return tx`SELECT name FROM pg_prepared_statements WHERE statement LIKE 'INSERT%'`;
  }));
  assert.deepEqual([prepared, await count("orders"), sql.options.prepare], [[], 2, true]);
});

test("PGlite supports roles, and refuses a query that would wait forever", async t => {
  // Optimizing its WebAssembly would add seconds.
  setFlagsFromString("--liftoff-only");
  const database = await PGlite.create();
  t.after(() => database.close());
  await database.exec("CREATE ROLE tenant");
  await assert.rejects(deliver("a", () => transaction(database, () => database.query("SELECT 1"))), /use the argument/);
  const run = (result: number) => deliver("a", () => transaction(database, tx => tx.query("SET LOCAL ROLE tenant").then(() => result)));
  assert.deepEqual(await Promise.all([run(1), run(2)]), [1, 1]);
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

test("a function that commits by itself writes once, and does not count as refused", async () => {
  const commit = () => deliver("a", () => transaction(knex, async tx => void (await tx.raw("INSERT INTO orders VALUES (1); COMMIT"))));
  await assert.rejects(commit, { code: "E-setting", message: /by itself/ });
  await assert.rejects(commit, { code: "E-setting", message: /by itself/ });
  assert.equal(await count("orders"), 1);
});

test("other databases and open transactions are refused", async () => {
  const refuses = (database: any, error: RegExp) => assert.rejects(deliver("a", () => transaction(database, async () => 1)), error);
  await refuses(new (class Builder { transaction() {} })(), /support.*Builder/);
  await refuses(new (class Sequelize { transaction = (work: Function) => work({}); })(), /support.*Sequelize/);
  await refuses({ $transaction() {} }, /support.*Prisma/);
  const nested = (tx: unknown) => refuses(tx, /cannot commit inside/);
  await Promise.all([knex.transaction(nested), kysely.transaction().execute(nested), postgresJs.begin(nested), drizzle(pool).transaction(nested)]);
});

for (const { retentionDays, deadlineDays, keptDays } of [
  { retentionDays: 7, deadlineDays: 1, keptDays: 7 },
  { retentionDays: 0.5, deadlineDays: 1, keptDays: 2 },
  { retentionDays: 7, deadlineDays: 30, keptDays: 31 },
]) test(`a retention of ${retentionDays} d with a deadline in ${deadlineDays} d keeps a result for ${keptDays} d`, async () => {
  const deadline = new Date(Date.now() + deadlineDays * DAY_MS);
  const run = () => deliver("a", () => libraries.Pg(insert, { retentionMs: retentionDays * DAY_MS }), deadline);
  const age = (hours: number) => pool.query(`UPDATE troupe.transactions SET expires_at = expires_at - ${hours} * interval '1 hour'`);
  assert.equal(await run(), 1);
  await age(keptDays * 24 - 1);
  assert.equal(await run(), 1);
  await age(2);
  await assert.rejects(run(), { code: "E-result-expired" });
});

test("a wrong option is refused before anything is written", async () => {
  const wrong = [{ retention: "30d" }, { retentionMs: "30d" }, { isolationLevel: "snapshot" }, { name: {} }, "serializable", 5, null, []];
  for (const options of wrong) await assert.rejects(deliver("a", () => libraries.Pg(insert, options as any)), { code: "E-setting" });
  assert.equal(await count("orders"), 0);
});
