// The service `Step` as a bare NATS responder: over_nats.mjs URL SUBJECT

import { connect } from "@nats-io/transport-node";
import { step } from "./step.mjs";

const [servers, subject] = process.argv.slice(2);
const bus = await connect({ servers });
const callback = (_error, request) => request.respond(JSON.stringify(step(request.json().args[0])));
bus.subscribe(subject, { queue: "Step", callback });
await bus.flush();
console.log("ready");
