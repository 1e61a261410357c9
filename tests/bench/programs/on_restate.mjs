// The workflow of workflow.js on Restate, in two forms: on_restate.mjs PORT

import http2 from "node:http2";
import * as restate from "@restatedev/restate-sdk";
import { step } from "./step.mjs";

// The handler needs no `ctx.run`: Restate records its result as the reply to the call.
const Step = restate.service({ name: "Step", handlers: { add: async (_ctx, request) => step(request) } });

function workflow(name, perform) {
  async function run(ctx, { start, steps }) {
    let sum = start;
    for (let add = 1; add <= steps; add++) sum = await perform(ctx, { sum, add });
    return { start, sum };
  }
  return restate.workflow({ name, handlers: { run } });
}

const services = [
  Step,
  workflow("Runs", (ctx, request) => ctx.run("add", () => step(request))),
  workflow("Calls", (ctx, request) => ctx.serviceClient(Step).add(request)),
];
// `restate.serve` does the same, but listens on all addresses.
http2.createServer(restate.createEndpointHandler({ services }))
  .listen(Number(process.argv[2]), "127.0.0.1", () => console.log("ready"));
