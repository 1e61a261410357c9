// Runs a handler's writes to PostgreSQL once, by storing its key and result in the same transaction.
//
// sdk/python/src/troupe/_transaction.py uses the same table and statements.

import { FinalError, TroupeError, messageOf } from "../errors.js";
import { encode } from "../json.js";
import type { Json } from "../types.js";
import { type Context, MAX_BYTES, SERVICE, context } from "./context.js";
import { type Driver, type PoolClient, type Query, unsupported, withDriver } from "./drivers.js";

const ISOLATION_LEVELS = ["read committed", "repeatable read", "serializable"] as const;

export interface TransactionOptions {
  /** Distinguishes several transactions of one handler. */
  name?: string;
  /**
   * How long the result is kept, by default 7 days. It is kept at least until a day after the request's
   * deadline. For another 90 days, a duplicate gets an error instead of writing again.
   */
  retentionMs?: number;
  /** Default: that of the connection. After a serialization failure, the request is retried. */
  isolationLevel?: (typeof ISOLATION_LEVELS)[number];
}

/** A `Pool` of `pg`. TypeScript infers from the last overload, which is the one with a callback. */
interface Pool<Client> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  connect(callback: never): void;
}

/** A database of Drizzle, Knex or PGlite. */
interface Database<Handle> {
  transaction(work: (handle: Handle) => Promise<any>): Promise<unknown>;
}

interface Kysely<Handle> {
  transaction(): { execute(work: (handle: Handle) => Promise<any>): Promise<unknown> };
}

interface PostgresJs<Handle> {
  begin(mode: string, work: (handle: Handle) => any): Promise<unknown>;
}

/** The method that pg and PGlite have in common. */
export interface Sql {
  query<Row extends object = Record<string, unknown>>(text: string, values?: any[]): Promise<{ rows: Row[] }>;
}

/** A `Pool` of pg or a `PGlite`, for code that runs on both. */
export type SqlDatabase = Sql & (Pool<PoolClient> | Database<Sql>);

/** The statements for one row of the table. */
interface Statements {
  prepare: string[];
  claims: string[];
  read: string;
  stage(result: string): string;
  save: string;
}

interface Outcome {
  result: string;
  /** The transaction that has saved the result. Absent if an earlier delivery did. */
  transactionId?: string;
}

const DAY_MS = 86_400_000;
const RETENTION_MS = 7 * DAY_MS;
// By default a step resends a key for 23 hours, and a node repeats a one-way request for a day.
const RESEND_WINDOW_MS = DAY_MS;
/** Replaces an expired result, so that a late duplicate is still recognised. It is not JSON, so no result equals it. */
const EXPIRED = "expired";
// With the default retention, a key is thus gone before the 100 days after which Troupe may use it for new work.
const KEY_EXTENSION = "interval '90 days'";
// The `expires_at` of a row is that of its result, and afterwards that of its key.
const IS_KEY_EXPIRED = `transactions.expires_at
  + CASE transactions.result WHEN '${EXPIRED}' THEN interval '0' ELSE ${KEY_EXTENSION} END < now()`;

// These decide who runs a statement, and what its names mean. Setting the first resets the second.
const SETTINGS = ["session_authorization", "role", "search_path"];
const CURRENT_SETTINGS = `ARRAY[${SETTINGS.map(name => `current_setting('${name}')`).join(", ")}]`;

// All state is local to the transaction, because a pooler can run the next one in another session.
const PREPARE = `DO $$ BEGIN
  PERFORM set_config('troupe.settings', CAST(${CURRENT_SETTINGS} AS text), true);
  IF to_regclass('troupe.transactions') IS NULL THEN
    PERFORM pg_advisory_xact_lock(hashtext('troupe.transactions'));
    BEGIN
      CREATE SCHEMA IF NOT EXISTS troupe;
      CREATE TABLE troupe.transactions (key text PRIMARY KEY, result text, expires_at timestamptz NOT NULL);
      CREATE INDEX transactions_expires_at ON troupe.transactions (expires_at);
    EXCEPTION WHEN unique_violation OR duplicate_schema OR duplicate_table THEN
      NULL; -- The previous holder of the lock has created them.
    END;
  END IF;
END $$`;
const IN_TRANSACTION = "current_setting('troupe.settings', true) <> ''";

// One in a hundred transactions prunes ten times the rows that they have added.
const PRUNE_PROBABILITY = 0.01;
// The order and the array keep the planner from scanning the table. Partitions can repeat a ctid, hence both conditions.
// IS keeps a condition from selecting the index of `expires_at` when statistics are stale.
const IS_DUE = `(expires_at < now()) IS TRUE AND ctid = ANY (ARRAY(
  SELECT ctid FROM troupe.transactions WHERE expires_at < now() ORDER BY expires_at LIMIT 1000 FOR UPDATE SKIP LOCKED))`;
const PRUNE = [
  "SET TRANSACTION ISOLATION LEVEL read committed",
  `UPDATE troupe.transactions SET result = '${EXPIRED}', expires_at = expires_at + ${KEY_EXTENSION}
    WHERE result IS DISTINCT FROM '${EXPIRED}' AND ${IS_DUE}`,
  `DELETE FROM troupe.transactions WHERE result = '${EXPIRED}' AND ${IS_DUE}`,
];

/** The names that each running handler has used. */
const usedNames = new WeakMap<Context, Set<string>>();
const warnings = new Set<string>();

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
export function transaction<Handle, Result>(
  database: Kysely<Handle> | PostgresJs<Handle>, work: (handle: Handle) => Promise<Result>, options?: TransactionOptions,
): Promise<Json<Result>>;
export function transaction<Result>(
  database: SqlDatabase, work: (sql: Sql) => Promise<Result>, options?: TransactionOptions,
): Promise<Json<Result>>;
export async function transaction(
  database: unknown, work: (handle: any) => Promise<unknown>, options: TransactionOptions = {},
): Promise<unknown> {
  checkOptions(options);
  const { name = "", retentionMs = RETENTION_MS, isolationLevel } = options;
  const request: Context & { [SERVICE]?: string; [MAX_BYTES]?: number } = context();
  const names = usedNames.get(request) ?? new Set();
  if (names.has(name)) throw new TroupeError("E-setting", "each `transaction` of one handler needs its own `name`");
  usedNames.set(request, names.add(name));
  // A worker can send one explicit key to several services that share a database.
  const key = JSON.stringify([request[SERVICE] ?? "", request.key, name]);
  const statements = statementsFor(key, Math.max(retentionMs, duplicatesPossibleForMs(request)), isolationLevel);
  // A result that cannot be the answer must fail before the commit.
  const run = async (handle: unknown): Promise<string> => serialized(await work(handle), request[MAX_BYTES]);
  try {
    const outcome = await withDriver(database, driver => commit(driver, statements, run));
    if (!outcome) throw unsupported(database);
    if (outcome.result === EXPIRED) throw expired(key);
    if (outcome.transactionId && Math.random() < PRUNE_PROBABILITY) await prune(database);
    return JSON.parse(outcome.result);
  } catch (error) {
    names.delete(name);
    throw error;
  }
}

function checkOptions(options: TransactionOptions): void {
  const advice = "use `name`, `retentionMs` or `isolationLevel`";
  if (Object.prototype.toString.call(options) !== "[object Object]") {
    throw new TroupeError("E-setting", `the options of \`transaction\` must be an object; ${advice}`);
  }
  const { name = "", retentionMs = RETENTION_MS, isolationLevel, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new TroupeError("E-setting", `\`transaction\` has no option \`${unknown}\`; ${advice}`);
  // Stored keys can have the index of a loop as their name.
  if (typeof name !== "string" && !Number.isSafeInteger(name)) throw new TroupeError("E-setting", "`name` must be a string");
  if (!Number.isSafeInteger(retentionMs) || retentionMs <= 0) {
    throw new TroupeError("E-setting", "`retentionMs` must be a positive integer");
  }
  if (isolationLevel !== undefined && !ISOLATION_LEVELS.includes(isolationLevel)) {
    throw new TroupeError("E-setting", `\`isolationLevel\` must be one of: ${ISOLATION_LEVELS.join(", ")}`);
  }
}

/**
 * A node repeats a request until its deadline, and the last resend of a step can wait in a queue for as long again.
 * A context that a test has built may have no deadline.
 */
function duplicatesPossibleForMs({ deadline }: Partial<Context>): number {
  return Math.max(0, deadline ? deadline.getTime() - Date.now() : 0) + RESEND_WINDOW_MS;
}

function warnOnce(message: string): void {
  if (!warnings.has(message)) process.emitWarning(message, "TroupeWarning");
  warnings.add(message);
}

function statementsFor(key: string, retentionMs: number, isolationLevel: string | undefined): Statements {
  // Unlike an UPDATE, an upsert always uses the index, and takes no predicate lock on which other keys could conflict.
  const upsert = (values: string, action: string): string => `INSERT INTO troupe.transactions (key, result, expires_at)
    SELECT ${values}, now() + ${retentionMs} * interval '1 millisecond' WHERE ${IN_TRANSACTION} ON CONFLICT (key) ${action}`;
  const claim = (action: string): string => `${upsert(`${literal(key)}, NULL`, action)} RETURNING 'claimed'`;
  return {
    prepare: isolationLevel ? [`SET TRANSACTION ISOLATION LEVEL ${isolationLevel}`, PREPARE] : [PREPARE],
    // Both wait for a concurrent delivery to end. Only the second, which replaces an expired key, locks a stored row.
    claims: [
      claim("DO NOTHING"),
      claim(`DO UPDATE SET result = NULL, expires_at = excluded.expires_at WHERE ${IS_KEY_EXPIRED}`),
    ],
    // The literal has the collation "C", which rules out the index. The subquery yields to the column's collation.
    read: `SELECT CASE WHEN expires_at < now() THEN '${EXPIRED}' ELSE result END FROM troupe.transactions
      WHERE key = (SELECT ${literal(key)} COLLATE "default") AND NOT ${IS_KEY_EXPIRED}`,
    // A block has no parameters, and with literals each one would be a new entry in pg_stat_statements.
    stage: result => `SELECT CAST(txid_current() AS text), set_config('troupe.key', ${literal(key)}, true) IS NULL,
      set_config('troupe.result', ${literal(result)}, true) IS NULL WHERE ${IN_TRANSACTION}`,
    save: withInitialSettings(upsert("current_setting('troupe.key'), current_setting('troupe.result')", "DO UPDATE SET result = excluded.result")),
  };
}

/**
 * Runs a statement with the role and the search path that the transaction began with. It then restores those of the function,
 * which deferred triggers use. In a single block, no late statement of the function can get the wrong role.
 */
function withInitialSettings(statement: string): string {
  const apply = (values: string): string => `PERFORM set_config(name, value, true)
    FROM unnest(CAST('{${SETTINGS.join(",")}}' AS text[]), ${values}) AS settings (name, value) WHERE current_setting(name) <> value`;
  return `DO $$ DECLARE own text[] = ${CURRENT_SETTINGS}; BEGIN
    IF (${IN_TRANSACTION}) IS NOT TRUE THEN RAISE 'the transaction has ended; await every statement in its function'; END IF;
    ${apply("CAST(current_setting('troupe.settings') AS text[])")};
    ${statement};
    ${apply("own")};
  END $$`;
}

/** Returns a committed outcome, or nothing if the library has not started a transaction. */
async function commit(driver: Driver, statements: Statements, work: (handle: unknown) => Promise<string>): Promise<Outcome | undefined> {
  let hasStarted = false;
  let outcome: Outcome | undefined;
  await driver.begin(async (query, handle) => {
    hasStarted = true;
    outcome = await once(query, statements, () => work(handle));
  });
  // Knex resolves as soon as the function calls `commit` or `rollback`.
  if (hasStarted && !outcome) endedEarly(await readAfterEnd(text => driver.query(text), statements));
  if (!outcome?.transactionId) return outcome;
  // The COMMIT of an aborted transaction rolls back without an error.
  const status = await driver.query(`SELECT txid_status(${outcome.transactionId})`);
  if (status === "committed") return outcome;
  const advice = "await every statement in its function, and do not run it inside another transaction";
  throw new TroupeError("E-setting", `the transaction is ${status} instead of committed; ${advice}`);
}

async function once(query: Query, statements: Statements, work: () => Promise<string>): Promise<Outcome> {
  for (const statement of statements.prepare) await query(statement);
  for (const claim of statements.claims) {
    if ((await query(claim)) !== undefined) {
      const result = await work();
      const transactionId = (await query(statements.stage(result))) ?? endedEarly(await readAfterEnd(query, statements));
      await query(statements.save);
      return { result, transactionId };
    }
    const stored = await query(statements.read);
    if (stored !== undefined) return { result: stored ?? endedEarly(stored) };
  }
  throw new TroupeError("E-setting", "the database connection is not in a transaction");
}

/** Has its own transaction, so that its locks and failures do not affect the handler's. */
async function prune(database: unknown): Promise<void> {
  await withDriver(database, driver => driver.begin(async query => {
    for (const statement of PRUNE) await query(statement);
  })).catch(error => warnOnce(`\`transaction\` cannot delete expired results: ${messageOf(error)}`));
}

/** A final error would count as a refusal, and the caller would assume that nothing was written. */
function expired(key: string): TroupeError {
  const advice = `answer the call with \`troupe calls answer\`, or delete the row with the key ${key} to write again`;
  return new TroupeError("E-result-expired", `this request has committed its transaction before, but the result has expired; ${advice}`);
}

/** The rollback of the first transaction also removes the table. */
async function readAfterEnd(query: Query, statements: Statements): Promise<unknown> {
  return await query("SELECT CAST(to_regclass('troupe.transactions') AS text)") ? await query(statements.read) : undefined;
}

/** `stored` is the result in the request's row. A row without one shows that the function has committed, which is no refusal. */
function endedEarly(stored: unknown): never {
  const problem = "the function of `transaction` committed or rolled back by itself, so its writes may be incomplete";
  if (stored === null) throw new TroupeError("E-setting", `${problem}; check them, and answer the call with \`troupe calls answer\``);
  throw new FinalError(problem, { status: 422 });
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
