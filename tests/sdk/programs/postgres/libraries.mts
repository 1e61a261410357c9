// `transaction` with each supported library, behind one signature. Compiling this checks the types that it infers.
import { type Context, type TransactionOptions, service, transaction } from "@troupe/sdk";
import { drizzle } from "drizzle-orm/node-postgres";
import { drizzle as drizzleOnPostgresJs } from "drizzle-orm/postgres-js";
import createKnex from "knex";
import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect, WithSchemaPlugin, sql } from "kysely";
import pg from "pg";
import postgres from "postgres";

export type Query = (text: string) => Promise<any[]>;
export type Transact = (work: (query: Query) => Promise<unknown>, options?: TransactionOptions) => Promise<unknown>;

export const url = process.env.DATABASE_URL!;
export const pool = new pg.Pool({ connectionString: url });
pool.on("error", () => {}).on("connect", client => client.on("error", () => {}));
export const kysely = new Kysely<{ orders: { id: number } }>({
  dialect: new PostgresDialect({ pool }),
  plugins: [new CamelCasePlugin(), new ParseJSONResultsPlugin(), new WithSchemaPlugin("public")],
});
export const knex = createKnex({ client: "pg", connection: url });
export const postgresJs = postgres(url, { onnotice() {} });

export const libraries: Record<string, Transact> = {
  Pg: (work, options) => transaction(pool, tx => work(async text => (await tx.query(text)).rows), options),
  Drizzle: (work, options) => transaction(drizzle(pool), tx => work(async text => (await tx.execute(text)).rows), options),
  Kysely: (work, options) => transaction(kysely, tx => work(async text => (await sql.raw(text).execute(tx)).rows), options),
  Knex: (work, options) => transaction(knex, tx => work(async text => (await tx.raw(text)).rows), options),
  PostgresJs: (work, options) => transaction(postgresJs, tx => work(async text => tx.unsafe(text)), options),
  DrizzleOnPostgresJs: (work, options) => transaction(drizzleOnPostgresJs(postgresJs), tx => work(async text => tx.execute(text)), options),
};

/** Runs a handler for a request with that idempotency key, without a node. */
export async function deliver<Result>(key: string, handler: () => Promise<Result>, deadline?: Date): Promise<Result> {
  return service("Orders", handler).handle(null, { key, deadline } as Context) as Result;
}

export async function close(): Promise<void> {
  await Promise.all([pool.end(), knex.destroy(), postgresJs.end()]);
}
