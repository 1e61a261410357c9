// Adapts the PostgreSQL libraries that `transaction` supports. The SDK imports none, and recognises them by their methods.

import { AsyncLocalStorage } from "node:async_hooks";
import { TroupeError } from "../errors.js";

export interface PoolClient {
  query(text: string): Promise<unknown>;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
  release(destroy?: boolean): void;
}

/**
 * Runs a statement without the user's plugins and transforms, and returns the first column of its first row, or
 * `undefined` if there is no row.
 */
export type Query = (text: string) => Promise<string | null | undefined>;
type Work = (query: Query, handle: unknown) => Promise<void>;

export interface Driver {
  /** Runs `work` in a transaction. Most libraries also resolve if the server has answered COMMIT with a rollback. */
  begin(work: Work): Promise<unknown>;
  /** Runs a statement outside that transaction. */
  query: Query;
}

const SUPPORTED = "pass a `Pool` of pg, or a database of Drizzle, Kysely, Knex, postgres.js or PGlite";

/** The PGlite whose transaction the running code is part of. */
const embedded = new AsyncLocalStorage<{ database?: object }>();
const watched = new WeakSet<object>();
/** The number of running transactions that have turned off `prepare` in these options of postgres.js. */
const suspensions = new WeakMap<object, number>();

export function unsupported(database: any): TroupeError {
  // The class of a Prisma client has a minified name.
  const name = has(database, "$transaction") ? "Prisma" : (database?.constructor?.name ?? typeof database);
  return new TroupeError("E-setting", `\`transaction\` does not support this database (${name}); ${SUPPORTED}`);
}

export function withDriver<Result>(database: any, use: (driver: Driver) => Promise<Result>): Promise<Result> {
  if (database?.isTransaction || has(database, "rollback") || has(database, "savepoint")) {
    throw new TroupeError("E-setting", "`transaction` cannot commit inside another transaction; pass the database itself");
  }
  if (has(database, "selectFrom", "executeQuery")) return use(kysely(database));
  if (has(database, "raw", "transactionProvider")) return use(knex(database));
  if (has(database, "unsafe", "begin")) return use(postgresJs(database));

  const source = database?.$client ?? database;
  if (has(source, "unsafe", "begin") && database.session?.client === source) return use(drizzleOnPostgresJs(database.session));
  if (has(source, "execProtocol", "transaction")) return use(pglite(database, source));
  if (has(source, "connect") && !has(source, "unsafe")) {
    if (!("totalCount" in source)) {
      if (has(source, "transaction")) throw unsupported(source);
      // Concurrent handlers would mix their statements on a single connection.
      throw new TroupeError("E-setting", "`transaction` needs a `Pool` of pg, not a single `Client`");
    }
    // Drizzle never releases a connection whose BEGIN fails, so a database crash would exhaust its pool.
    if (database.session?.client === source) return withClient(source, client => use(drizzleOnPg(database.session, client)));
    if (!has(database, "transaction")) return withClient(source, client => use(pg(client)));
  }
  if (has(database, "transaction")) return use(generic(database));
  throw unsupported(database);
}

function has(object: any, ...methods: string[]): boolean {
  return methods.every(method => typeof object?.[method] === "function");
}

function queryWith(execute: (text: string) => PromiseLike<any>): Query {
  return async text => {
    const answer = await execute(text);
    // Some drivers of Drizzle return the rows themselves.
    const row = (answer.rows ?? answer)[0];
    const value = row && Object.values(row)[0];
    if (value === undefined || value === null || typeof value === "string") return value;
    throw transformed();
  };
}

function transformed(): TroupeError {
  return new TroupeError("E-setting", "`transaction` cannot read its own rows; pass a database without a parser for `text` or a row transform");
}

function ended(): TroupeError {
  return new TroupeError("E-setting", "the transaction has ended; await every statement in its function");
}

function kysely(database: any): Driver {
  const queryOf = (handle: any): Query => queryWith(sql => {
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    return handle.withoutPlugins().executeQuery({ sql, parameters: [], query, queryId: { queryId: "troupe" } });
  });
  return {
    query: queryOf(database),
    begin: work => database.transaction().execute(async (handle: any) => {
      let isOpen = true;
      // Kysely 0.27 would run a late statement outside the transaction, also one that is already in its queue.
      const guard = {
        transformQuery({ node }: { node: unknown }): unknown {
          if (!isOpen) throw ended();
          return node;
        },
        transformResult: async ({ result }: { result: unknown }) => result,
      };
      // A compiled query does not pass through the plugins again.
      const executeQuery = (...args: unknown[]): unknown => (isOpen ? handle.executeQuery(...args) : Promise.reject(ended()));
      await work(queryOf(handle), Object.assign(handle.withPlugin(guard), { executeQuery })).finally(() => {
        isOpen = false;
        return handle.getExecutor().provideConnection(async () => {}).catch(() => {});
      });
    }),
  };
}

function knex(database: any): Driver {
  // Unlike `raw`, the client does not call `postProcessResponse`.
  const queryOf = ({ client }: any): Query => queryWith(async sql => {
    const connection = await client.acquireConnection();
    try {
      return (await client.query(connection, { sql })).response;
    } finally {
      await client.releaseConnection(connection);
    }
  });
  return { begin: work => database.transaction((handle: unknown) => work(queryOf(handle), handle)), query: queryOf(database) };
}

function postgresJs(database: any): Driver {
  const queryOf = (handle: any): Query => async text => {
    const statement = handle.unsafe(text).raw();
    // postgres.js 3 lacks this method, and passes raw rows to its row transform too.
    statement.transform?.(false);
    const rows = await statement;
    if (rows.length === 0) return undefined;
    const value = rows[0]?.[0];
    if (value !== null && !Buffer.isBuffer(value)) throw transformed();
    return value && value.toString();
  };
  return {
    query: queryOf(database),
    begin: work => withoutPreparedStatements(database.options, () => database.begin((handle: unknown) => {
      let isOpen = true;
      return work(queryOf(handle), guardedSql(handle, () => isOpen)).finally(() => (isOpen = false));
    })),
  };
}

/**
 * Behind a pooler, the next transaction can have another session, which lacks the statements. postgres.js 3 prepares
 * even its COMMIT, and only the option of the whole pool prevents that.
 */
async function withoutPreparedStatements(options: { prepare: boolean }, run: () => Promise<unknown>): Promise<unknown> {
  const running = (): number => suspensions.get(options) ?? 0;
  if (!options.prepare && running() === 0) return run();
  suspensions.set(options, running() + 1);
  options.prepare = false;
  try {
    return await run();
  } finally {
    suspensions.set(options, running() - 1);
    options.prepare = running() === 0;
  }
}

/** Refuses late statements, which postgres.js 3 would run outside the transaction. */
function guardedSql(handle: any, isOpen: () => boolean): unknown {
  // A statement is sent to its handler when it is first awaited, which can be long after its creation.
  function create(method: Function, self: unknown, args: unknown[]): unknown {
    const statement = Reflect.apply(method, self, args);
    if (!has(statement, "handler", "reject")) return statement;
    statement.handler = new Proxy(statement.handler, { apply: (send, _, [it]) => (isOpen() ? send(it) : it.reject(ended())) });
    return statement;
  }
  function savepoint(...args: any[]): unknown {
    if (!isOpen()) return Promise.reject(ended());
    return handle.savepoint(...args.map(it => (typeof it === "function" ? (inner: unknown) => it(guardedSql(inner, isOpen)) : it)));
  }
  return new Proxy(handle, {
    apply: create,
    get(target, name) {
      if (name === "unsafe" || name === "file") return new Proxy(target[name], { apply: create });
      return name === "savepoint" ? savepoint : target[name];
    },
  });
}

function drizzleOnPostgresJs(session: any): Driver {
  const { begin, query } = postgresJs(session.client);
  return {
    query,
    begin: work => begin((inner, sql) => {
      // The transaction has already begun, so Drizzle only wraps its handle.
      const value = { begin: (run: (sql: unknown) => unknown) => run(sql) };
      return Object.create(session, { client: { value } }).transaction((handle: unknown) => work(inner, handle));
    }),
  };
}

/** PGlite has one connection, so a query that bypasses the function's argument would wait for the function forever. */
function pglite(database: any, source: any): Driver {
  for (const name of watched.has(source) ? [] : ["query", "exec", "transaction"]) {
    const method = source[name];
    source[name] = async (...args: unknown[]): Promise<unknown> => {
      if (embedded.getStore()?.database !== source) return Reflect.apply(method, source, args);
      throw new TroupeError("E-setting", "PGlite is busy with this transaction; use the argument of its function");
    };
  }
  watched.add(source);
  const { begin, query } = generic(database);
  return {
    query,
    begin: work => begin((inner, handle) => {
      const scope: { database?: object } = { database: source };
      return embedded.run(scope, work, inner, handle).finally(() => delete scope.database);
    }),
  };
}

/** PGlite, the other drivers of Drizzle, and wrappers that have only the method `transaction`. */
function generic(database: any): Driver {
  const begin = (work: Work): Promise<unknown> => database.transaction(async (handle: any) => {
    // The `query` of Drizzle is an object.
    const method = ["execute", "query"].find(name => has(handle, name));
    if (!method) throw unsupported(database);
    await work(queryWith(text => handle[method](text)), handle);
  });
  return {
    begin,
    async query(text) {
      let value: string | null | undefined;
      await begin(async query => void (value = await query(text)));
      return value;
    },
  };
}

function pg(client: PoolClient): Driver {
  const query = queryWith(text => client.query(text));
  return {
    query,
    async begin(work) {
      let isOpen = true;
      await query("BEGIN");
      // After a failure, `withClient` rolls back.
      await work(query, guarded(client, () => isOpen)).finally(() => (isOpen = false));
      await query("COMMIT");
    },
  };
}

function drizzleOnPg(session: object, client: PoolClient): Driver {
  const query = queryWith(text => client.query(text));
  return {
    query,
    begin(work) {
      let isOpen = true;
      // Drizzle ends the transaction through the same client as the function uses.
      const value = guarded(client, text => isOpen || /^(commit|rollback)$/.test(text));
      return Object.create(session, { client: { value } })
        .transaction((handle: unknown) => work(query, handle).finally(() => (isOpen = false)));
    },
  };
}

/**
 * Refuses late statements, such as those of a branch of `Promise.all` after another has failed. pg would commit them on
 * their own, or run them in the transaction of the next borrower.
 */
function guarded(client: PoolClient, allows: (text: string) => boolean): PoolClient {
  function query(...args: any[]): unknown {
    if (allows(args[0]?.text ?? args[0])) return Reflect.apply(client.query, client, args);
    const error = ended();
    const callback = args.at(-1);
    return typeof callback === "function" ? queueMicrotask(() => callback(error)) : Promise.reject(error);
  }
  return new Proxy(client, { get: (target, name) => (name === "query" ? query : Reflect.get(target, name)) });
}

/** Borrows a connection. After a failure, it returns to the pool only if it can roll back. */
async function withClient<Result>(
  pool: { connect(): Promise<PoolClient> }, use: (client: PoolClient) => Promise<Result>,
): Promise<Result> {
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
