// Adapts the PostgreSQL libraries that `transaction` supports. The SDK imports none, and recognises them by their methods.

import { TroupeError } from "../errors.js";

export interface PoolClient {
  query(text: string): Promise<unknown>;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
  release(destroy?: boolean): void;
}

/** Runs a statement, and returns the first column of its first row, or `undefined` if there is no row. */
export type Query = (text: string) => Promise<string | null | undefined>;
type Work = (query: Query, handle: unknown) => Promise<void>;

export interface Driver {
  /** Runs `work` in a transaction. Most libraries also resolve if the server has answered COMMIT with a rollback. */
  begin(work: Work): Promise<unknown>;
  /** Runs a statement outside that transaction. */
  query: Query;
}

const SUPPORTED = "pass a `Pool` of pg, or a database of Drizzle, Kysely, Knex, postgres.js or PGlite";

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
    // postgres.js returns the rows themselves, and plugins can rename columns.
    const row = (answer.rows ?? answer)[0];
    return row && Object.values(row)[0];
  };
}

function kysely(database: any): Driver {
  const queryOf = (handle: any): Query => queryWith(sql => {
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    return handle.executeQuery({ sql, parameters: [], query, queryId: { queryId: "troupe" } });
  });
  return {
    begin: work => database.transaction().execute((handle: unknown) => work(queryOf(handle), handle)),
    query: queryOf(database),
  };
}

function knex(database: any): Driver {
  const queryOf = (handle: any): Query => queryWith(text => handle.raw(text));
  return { begin: work => database.transaction((handle: unknown) => work(queryOf(handle), handle)), query: queryOf(database) };
}

function postgresJs(database: any): Driver {
  const queryOf = (handle: any): Query => queryWith(text => handle.unsafe(text));
  return { begin: work => database.begin((handle: unknown) => work(queryOf(handle), handle)), query: queryOf(database) };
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
    const error = new TroupeError("E-setting", "the transaction has ended; await every statement in its function");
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
