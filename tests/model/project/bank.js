import { service } from "@troupe/sdk";
import pg from "pg";

const pool = new pg.Pool();

export const Bank = service("Bank", { charge: cents => pool.query("INSERT INTO charges VALUES ($1)", [cents]) });
