// Runs a handler's writes to PostgreSQL once, by storing its key and result in the same transaction.
//
// sdk/python/src/troupe/_transaction.py uses the same table and statements.

import { FinalError, TroupeError, messageOf } from "../errors.js";
import { encode } from "../json.js";
import type { Json } from "../types.js";
import { type Context, MAX_BYTES, SERVICE, context } from "./context.js";

export interface TransactionOptions {
  /** Distinguishes several transactions of one handler. */
  name?: string;
  /** How long the result is kept. Default: 7 days. It must exceed the `keyLifetime` of the step. */
  retentionMs?: number;
}

interface PoolClient {
  query(text: string): Promise<unknown>;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
  release(destroy?: boolean): void;
}

/** A `Pool` of `pg`. TypeScript infers from the last overload, which is the one with a callback. */
interface Pool<Client> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  connect(callback: never): void;
}

/** A database of Drizzle or PGlite. */
interface Database<Handle> {
  transaction(work: (handle: Handle) => Promise<any>): Promise<unknown>;
}

/** The method that pg and PGlite have in common. */
export interface Sql {
  query<Row extends object = Record<string, unknown>>(text: string, values?: any[]): Promise<{ rows: Row[] }>;
}

/** A `Pool` of pg or a `PGlite`, for code that runs on both. */
export type SqlDatabase = Sql & (Pool<PoolClient> | Database<Sql>);

type Row = { result?: string | null };
type Query = (text: string) => Promise<Row[]>;

const RETENTION_MS = 7 * 86_400_000;

// One in a hundred transactions deletes ten times the rows that they have added.
const PREPARE = `DO $$ BEGIN
  PERFORM set_config('troupe.in_transaction', 'on', true);
  IF to_regclass('troupe.transactions') IS NULL THEN
    PERFORM pg_advisory_xact_lock(hashtext('troupe.transactions'));
    BEGIN
      CREATE SCHEMA IF NOT EXISTS troupe;
      CREATE TABLE troupe.transactions (key text PRIMARY KEY, result text, expires_at timestamptz NOT NULL);
      CREATE INDEX transactions_expires_at ON troupe.transactions (expires_at);
    EXCEPTION WHEN unique_violation OR duplicate_schema OR duplicate_table THEN
      NULL; -- The previous holder of the lock has created them.
    END;
  ELSIF random() < 0.01 THEN
    DELETE FROM troupe.transactions WHERE key IN
      (SELECT key FROM troupe.transactions WHERE expires_at < now() LIMIT 1000 FOR UPDATE SKIP LOCKED);
  END IF;
END $$`;
const IN_TRANSACTION = "current_setting('troupe.in_transaction', true) = 'on'";

/** The names that each running handler has used. */
const usedNames = new WeakMap<Context, Set<string>>();

/**
 * Runs `work` in a transaction, unless an earlier delivery of the running handler's request has committed it. Returns
 * the result as JSON in both cases.
 */
export function transaction<Client extends PoolClient, Result>(
  pool: Pool<Client>, work: (client: Client) => Promise<Result>, options?: TransactionOptions,
): Promise<Json<Result>>;
export function transaction<Handle, Result>(
  database: Database<Handle>, work: (handle: Handle) => Promise<Result>, options?: TransactionOptions,
): Promise<Json<Result>>;
export function transaction<Result>(
  database: SqlDatabase, work: (sql: Sql) => Promise<Result>, options?: TransactionOptions,
): Promise<Json<Result>>;
export async function transaction(
  database: Pool<PoolClient> | Database<any>,
  work: (handle: any) => Promise<unknown>,
  { name = "", retentionMs = RETENTION_MS }: TransactionOptions = {},
): Promise<unknown> {
  if (!Number.isSafeInteger(retentionMs) || retentionMs <= 0) {
    throw new TroupeError("E-setting", "`retentionMs` must be a positive integer");
  }
  const request: Context & { [SERVICE]?: string; [MAX_BYTES]?: number } = context();
  const names = usedNames.get(request) ?? new Set();
  if (names.has(name)) throw new TroupeError("E-setting", "each `transaction` of one handler needs its own `name`");
  usedNames.set(request, names.add(name));
  // A worker can send one explicit key to several services that share a database.
  const key = literal(JSON.stringify([request[SERVICE] ?? "", request.key, name]));
  // A result that cannot be the answer must fail before the commit.
  const run = async (handle: unknown): Promise<string> => serialized(await work(handle), request[MAX_BYTES]);
  try {
    return await begin(database, handle => once(queryOf(handle), { key, retentionMs }, () => run(handle)));
  } catch (error) {
    names.delete(name);
    throw error;
  }
}

async function once(
  query: Query, { key, retentionMs }: { key: string; retentionMs: number }, work: () => Promise<string>,
): Promise<unknown> {
  await query(PREPARE);
  // This waits for a concurrent delivery to commit or roll back.
  const claimed = await query(`INSERT INTO troupe.transactions (key, expires_at)
    SELECT ${key}, now() + ${retentionMs} * interval '1 millisecond' WHERE ${IN_TRANSACTION}
    ON CONFLICT DO NOTHING RETURNING result`);
  if (claimed.length === 0) {
    const [stored] = await query(`SELECT result FROM troupe.transactions WHERE key = ${key}`);
    if (!stored) throw new TroupeError("E-setting", "the database connection is not in a transaction");
    return JSON.parse(stored.result ?? endedEarly());
  }
  const result = await work();
  const saved = await query(
    `UPDATE troupe.transactions SET result = ${literal(result)} WHERE key = ${key} AND ${IN_TRANSACTION} RETURNING key`,
  );
  return saved.length === 0 ? endedEarly() : JSON.parse(result);
}

function endedEarly(): never {
  throw new FinalError("the function of `transaction` committed or rolled back by itself, so its writes may be incomplete", { status: 422 });
}

function serialized(result: unknown, maxBytes?: number): string {
  try {
    return encode(withoutParsers(result), "the result of `transaction`", maxBytes);
  } catch (cause) {
    throw new FinalError(messageOf(cause), { status: 422, cause });
  }
}

/** Reduces a query result of pg, which also holds its type parsers, to its documented fields. */
function withoutParsers(result: any): unknown {
  if (!result?._types || !Array.isArray(result.rows)) return result;
  const { command, rowCount, oid, rows, fields } = result;
  return { command, rowCount, oid, rows, fields };
}

/** The drivers have no common syntax for parameters, and hexadecimal digits need no quoting under any setting. */
function literal(text: string): string {
  return `convert_from(decode('${Buffer.from(text).toString("hex")}', 'hex'), 'UTF8')`;
}

function queryOf(handle: any): Query {
  return async text => {
    // The `query` of Drizzle is an object, and its postgres.js driver returns the rows themselves.
    const answer = await (typeof handle.execute === "function" ? handle.execute(text) : handle.query(text));
    return answer.rows ?? answer;
  };
}

async function begin(
  database: Pool<PoolClient> | Database<any>, work: (handle: unknown) => Promise<unknown>,
): Promise<unknown> {
  // Concurrent handlers would mix their statements on a single connection.
  const source: any = (database as any)?.$client ?? database;
  if (typeof source?.connect === "function" && !("totalCount" in source)) {
    throw new TroupeError("E-setting", "`transaction` needs a `Pool` of pg, not a single `Client`");
  }
  const session: any = (database as any)?.session;
  if (session?.client === source && typeof source?.connect === "function") {
    // Drizzle never releases a connection whose BEGIN fails, so a database crash would exhaust its pool.
    return withClient(source, client => Object.create(session, { client: { value: client } }).transaction(work));
  }
  if (typeof (database as any)?.transaction === "function") return (database as Database<unknown>).transaction(work);
  if (typeof source?.connect !== "function") {
    throw new TroupeError("E-setting", "`transaction` expects a `Pool` of pg, or a database of Drizzle or PGlite");
  }
  return withClient(source, async client => {
    await client.query("BEGIN");
    const result = await work(client);
    await client.query("COMMIT");
    return result;
  });
}

/** Borrows a connection. After a failure, it returns to the pool only if it can roll back. */
async function withClient(pool: Pool<PoolClient>, use: (client: PoolClient) => Promise<unknown>): Promise<unknown> {
  const client = await pool.connect();
  // Without a listener, a lost connection would end the process. The statement that it interrupts fails too.
  const ignore = (): void => {};
  client.on("error", ignore);
  let isBroken = false;
  try {
    return await use(client);
  } catch (error) {
    await client.query("ROLLBACK").catch(() => (isBroken = true));
    throw error;
  } finally {
    if (!isBroken) client.off("error", ignore);
    client.release(isBroken);
  }
}
