// Prints src/wire.ts: the types of the HTTP bodies that the SDK uses, from the OpenAPI description of a binary.
//
//   node tools/wire.mjs TROUPE_BINARY OPENAPI_TYPESCRIPT_CLI > src/wire.ts

import { execFileSync } from "node:child_process";
import { startTroupe } from "../dist/testing/index.js";

const USED = [
  "Accepted", "Erasure", "InstancePage", "InstanceView", "LiveValueView", "MessageView", "OutboxMessage", "Problem",
  "QueryPage", "QueryRequest", "QueryResultView", "RunResult", "UserTokenView",
];

const [binary, generator] = process.argv.slice(2);
const env = await startTroupe({ binary });
const description = await fetch(`${env.url}/openapi.json`).then(response => response.json()).finally(() => env.close());

const schemas = {};
const names = new Set(USED);
for (const name of names) {
  const schema = description.components.schemas[name];
  if (!schema) throw new Error(`the OpenAPI description has no schema ${name}`);
  // Without descriptions, rewording the server's comments does not make the file stale.
  const text = JSON.stringify(schema, (key, value) => {
    return key === "description" && typeof value === "string" ? undefined : value;
  });
  schemas[name] = JSON.parse(text);
  for (const [, referenced] of text.matchAll(/#\/components\/schemas\/(\w+)/g)) names.add(referenced);
}

const input = JSON.stringify({ openapi: description.openapi, info: description.info, components: { schemas } });
const types = execFileSync(process.execPath, [generator, "--alphabetize"], { input, encoding: "utf8" });
const body = /^ {4}schemas: \{\n(.*?)^ {4}\};/ms.exec(types)[1]
  .replace(/^ *\/\*\* Format: .*\n/gm, "")
  .replace(/^ +/gm, indent => " ".repeat((indent.length - 4) / 2))
  .replaceAll('components["schemas"]', "Wire");
console.log("// Generated from /openapi.json by `check.sh --update`. Do not edit.\n");
console.log(`export interface Wire {\n${body}}`);
