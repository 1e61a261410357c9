import { serve } from "@hono/node-server";
import { connect } from "@troupe/sdk";
import { createApp } from "./app.ts";

const { HOST = "127.0.0.1", PORT = "3000" } = process.env;
// Finds the nodes through TROUPE_URL. If none responds for five seconds, a request gets the status 503.
const app = createApp(connect({ retryForMs: 5000 }));

serve({ fetch: app.fetch, hostname: HOST, port: Number(PORT) }, ({ port }) => console.log(`http://${HOST}:${port}`));
