// The service `Step` on the SDK: over_socket.mjs URL CONCURRENCY

import { service, startHost } from "@troupe/sdk";
import { step } from "./step.mjs";

const [url, concurrency] = process.argv.slice(2);
await startHost(service("Step", { add: request => step(request) }), { url, concurrency: Number(concurrency) });
console.log("ready");
