// The workers of tests/operations/postgres_orders.py.
import { service, step, workflow } from "troupe";

const services = {
  Pg: service("Pg"),
  Drizzle: service("Drizzle"),
  Kysely: service("Kysely"),
  Knex: service("Knex"),
  PostgresJs: service("PostgresJs"),
  Psycopg: service("Psycopg"),
  AsyncPsycopg: service("AsyncPsycopg"),
  Alchemy: service("Alchemy"),
  AsyncAlchemy: service("AsyncAlchemy"),
};
const retry = { attempts: Infinity, backoff: "200ms", most: "2s" };

export const Order = workflow(({ driver, id }) => step("save", () => services[driver].save(id), { retry }));

export const Mistakes = workflow(driver => step("try", () => services[driver].mistakes()));
