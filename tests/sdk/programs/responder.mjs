// The handler `record` of the service `Work`, on NATS and without the SDK: responder.mjs URL SUBJECT KEY_FILE

import { readFileSync } from "node:fs";
import { connect, nkeyAuthenticator } from "@nats-io/transport-node";
import { report } from "./common.mjs";

const [servers, subject, keyFile] = process.argv.slice(2);
const authenticator = nkeyAuthenticator(Buffer.from(readFileSync(keyFile, "utf8").trim()));
const bus = await connect({ servers, authenticator, waitOnFirstConnect: true, ignoreAuthErrorAbort: true });
for await (const request of bus.subscribe(subject, { queue: "Work" })) {
  const [{ id, cents }] = request.json().args;
  report("record", { id, key: request.headers.get("Idempotency-Key") });
  request.respond(JSON.stringify(cents));
}
