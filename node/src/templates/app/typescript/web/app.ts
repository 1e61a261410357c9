// The web backend. It keeps no state, so any of its processes can serve any order.

import { readFileSync } from "node:fs";
import { NotDelivered, OutcomeUnknown, TroupeError, WorkerFailed, type Client } from "@troupe/sdk";
import { Hono } from "hono";
import { z } from "zod";
import type * as workers from "../workers/order.ts";

const PRICES = { lamp: 2500, piano: 900_000 };
const WAIT_MS = 10_000;

const Id = z.string().regex(/^[\w-]{1,64}$/, "invalid order id");
const Basket = z.object({ item: z.enum(["lamp", "piano"]) });
const Parcel = z.object({ tracking: z.string().min(1).max(64) });

export function createApp(troupe: Client<typeof workers>): Hono {
  const app = new Hono();
  const page = readFileSync(new URL("index.html", import.meta.url), "utf8");
  const order = (id: string) => troupe.workflow("Order", Id.parse(id));

  app.get("/", c => c.html(page));

  // The client chooses the id, so it can repeat the request without paying twice.
  app.put("/orders/:id", async c => {
    const id = c.req.param("id");
    const { item } = Basket.parse(await c.req.json());
    const run = await order(id).start({ id, item, cents: PRICES[item] });
    return c.json({ id }, run.created ? 201 : 200);
  });

  app.get("/orders/:id/events", async c => {
    const run = await order(c.req.param("id")).attach();
    return run.output({ after: c.req.header("last-event-id") }).toResponse();
  });

  app.put("/orders/:id/shipment", async c => {
    const id = c.req.param("id");
    const parcel = Parcel.parse(await c.req.json());
    await order(id).attach(); // throws if there is no such order
    // With this key, a repeated request gets the first reply.
    const options = { idempotencyKey: `ship-${id}`, signal: AbortSignal.timeout(WAIT_MS) };
    return c.json(await order(id).remoteWith(options).ship(parcel));
  });

  app.get("/orders/:id/receipt", async c => {
    const run = await order(c.req.param("id")).attach();
    const signal = AbortSignal.timeout(WAIT_MS);
    try {
      return c.json(await run.result({ signal }));
    } catch (error) {
      if (signal.aborted) return c.json({ status: "pending" }, 202);
      throw error;
    }
  });

  app.onError((error, c) => {
    const [status, message] = describe(error);
    if (status >= 500) console.error(error);
    return c.json({ error: message }, status);
  });
  return app;
}

function describe(error: Error): [400 | 404 | 409 | 500 | 503, string] {
  const code = error instanceof TroupeError ? error.code : undefined;
  if (error instanceof z.ZodError) return [400, z.prettifyError(error)];
  if (error instanceof SyntaxError) return [400, "the body is not JSON"];
  if (code === "E-unknown-instance") return [404, "no such order"];
  if (code === "E-start-conflict") return [409, "the id is already in use"];
  if (code === "E-idempotency-reused") return [409, "the order has another shipment"];
  if (error instanceof NotDelivered) return [409, "the order has ended"];
  if (error instanceof WorkerFailed) return [409, error.message];
  if (code === "E-unavailable" || error instanceof OutcomeUnknown) return [503, "please repeat the request"];
  return [500, "internal error"];
}
