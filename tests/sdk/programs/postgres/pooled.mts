// Runs different handlers at once through a pooler. Each must write its own row, without a retry.
import assert from "node:assert/strict";
import { transaction } from "@troupe/sdk";
import { close, deliver, libraries, postgresJs } from "./libraries.mjs";

const writers: Record<string, (handler: string) => Promise<unknown>> = {
  // postgres.js prepares only its tagged templates.
  Template: handler => transaction(postgresJs, async tx => (await tx`INSERT INTO pooled VALUES (${handler}) RETURNING handler`)[0].handler),
};
for (const [library, transact] of Object.entries(libraries)) {
  writers[library] = handler => transact(async query => (await query(`INSERT INTO pooled VALUES ('${handler}') RETURNING handler`))[0].handler);
}

for (const [library, write] of Object.entries(writers)) {
  await Promise.all(Array.from({ length: 120 }, async (_, number) => {
    const handler = `${library} ${number % 3}`;
    assert.equal(await deliver(`${library} ${number}`, () => write(handler)), handler);
  }));
}
await close();
