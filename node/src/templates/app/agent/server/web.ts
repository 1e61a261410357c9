// The web backend. It keeps no state: the page rebuilds a conversation from the agent's output.

import { serveStatic } from "@hono/node-server/serve-static";
import type { Client } from "@troupe/sdk";
import { Hono } from "hono";
import { csrf } from "hono/csrf";
import { z } from "zod";
import type * as workers from "../workers/agent.ts";

const Input = z.discriminatedUnion("type", [
  z.object({ type: z.literal("say"), text: z.string().min(1).max(10_000) }),
  z.object({ type: z.literal("decide"), id: z.uuid(), approved: z.boolean() }),
]);

export function createApp(troupe: Client<typeof workers>): Hono {
  const app = new Hono();
  app.use("/chats/*", csrf());

  app.get("/chats/:id{[\\w-]{1,64}}", async c => {
    // If the conversation exists, `start` returns its run.
    const run = await troupe.worker("Agent", c.req.param("id")).start();
    return run.output({ after: c.req.query("after"), skipMissing: true }).toResponse();
  });

  app.post("/chats/:id{[\\w-]{1,64}}", async c => {
    const input = Input.safeParse(await c.req.json().catch(() => null));
    if (!input.success) return c.text(z.prettifyError(input.error), 400);
    await troupe.worker("Agent", c.req.param("id")).send(input.data);
    return c.body(null, 202);
  });

  app.use(serveStatic({ root: "public" }));
  return app;
}
