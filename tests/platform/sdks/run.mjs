#!/usr/bin/env node
// Runs vendor SDKs that need the value of a secret. A mock verifies each request with `node:crypto` alone.
//
//   tests/platform/sdks/run.mjs BINARY NODE_MODULES

import { deepStrictEqual, doesNotMatch, match, ok } from "node:assert";
import { createHash, createHmac, generateKeyPairSync, randomBytes, verify } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { withDevNode } from "../dev-node.mjs";

const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const pem = privateKey.export({ type: "pkcs8", format: "pem" });
const [password, webhookKey, linkKey, awsKey, adminToken] = Array.from({ length: 5 }, () => randomBytes(24).toString("base64"));
const databaseUrl = `postgres://app:${encodeURIComponent(password)}@db.example/shop`;

const hmac = (key, data) => createHmac("sha256", key).update(data).digest();
const sha256 = data => createHash("sha256").update(data).digest("hex");

/** Checks AWS Signature Version 4, in a header or in the query. */
function isSigned({ method, url, headers }, body) {
  const [path, query = ""] = url.split("?");
  const parameters = new URLSearchParams(query);
  const field = name => parameters.get(`X-Amz-${name}`) ?? headers.authorization.match(`${name}=([^,]+)`)[1];
  const [id, ...scope] = field("Credential").split("/");
  const lines = field("SignedHeaders").split(";").map(name => `${name}:${headers[name]}\n`);
  const signedQuery = query.split("&").filter(pair => !pair.startsWith("X-Amz-Signature")).sort().join("&");
  const payload = headers.authorization ? sha256(body) : "UNSIGNED-PAYLOAD";
  const canonical = [method, path, signedQuery, lines.join(""), field("SignedHeaders"), payload].join("\n");
  const text = ["AWS4-HMAC-SHA256", headers["x-amz-date"] ?? field("Date"), scope.join("/"), sha256(canonical)].join("\n");
  return [...scope, text].reduce(hmac, `AWS4${{ LINKS: linkKey, UPLOADS: awsKey }[id]}`).toString("hex") === field("Signature");
}

function isValid(request, body) {
  const { url, headers } = request;
  if (url === "/neon") return decodeURIComponent(new URL(headers["neon-connection-string"]).password) === password;
  if (url === "/svix") return headers["svix-signature"] === `v1,${hmac(Buffer.from(webhookKey, "base64"), "msg_1.1800000000.paid").toString("base64")}`;
  if (url !== "/jwt") return isSigned(request, body);
  const [head, claims, signature] = headers.authorization.slice("Bearer ".length).split(".");
  return verify("sha256", Buffer.from(`${head}.${claims}`), publicKey, Buffer.from(signature, "base64url"));
}

const server = createServer(async (request, response) => {
  if (!isValid(request, await buffer(request))) return response.writeHead(403).end("rejected");
  const rows = JSON.stringify({ fields: [{ name: "id", dataTypeID: 23 }], rows: [["7"]] });
  response.writeHead(200, { etag: "verified" }).end(request.url === "/neon" ? rows : "verified");
});
await once(server.listen(0, "127.0.0.1"), "listening");
const host = `127.0.0.1:${server.address().port}`;

const readable = {
  DATABASE_URL: databaseUrl,
  WEBHOOK_SECRET: `whsec_${webhookKey}`,
  // GitHub issues its keys in this format.
  GITHUB_APP_KEY: privateKey.export({ type: "pkcs1", format: "pem" }),
  SERVICE_ACCOUNT: JSON.stringify({ client_email: "shop@project.example", private_key: pem }),
  LINK_KEY: linkKey,
};
const variables = {
  ...Object.fromEntries(Object.keys(readable).map(name => [name, { readableSecret: true }])),
  ADMIN_TOKEN: { secret: "admin" },
  AWS_ACCESS_KEY_ID: "UPLOADS",
  AWS_SECRET_ACCESS_KEY: { secret: "aws" },
  AWS_REGION: "eu-west-1",
  AWS_ENDPOINT_URL: `http://${host}`,
  MOCK: `http://${host}`,
};
const values = Object.entries({ ...readable, ADMIN_TOKEN: adminToken, AWS_SECRET_ACCESS_KEY: awsKey });
const files = {
  "entry.js": readFileSync(new URL("project/workers.js", import.meta.url)),
  "troupe.project.json": JSON.stringify({ variables }),
  ".env": values.map(([name, value]) => `${name}='${value}'\n`).join(""),
};
try {
  await withDevNode({ binary: process.argv[2], files, hosts: [host], packages: resolve(process.argv[3]) }, async ({ url, run, command, log }) => {
    deepStrictEqual(await run("Neon", "1"), 7);
    for (const name of ["Svix", "GitHub", "Google", "Upload"]) deepStrictEqual([name, await run(name, "1")], [name, "verified"]);
    deepStrictEqual(await (await fetch(await run("Presign", "1"))).text(), "verified");
    const [isReal, isPlaceholder, placeholder] = await run("Admin", "1", adminToken);
    deepStrictEqual([isReal, isPlaceholder, (await run("Admin", "2", "wrong"))[0]], [true, false, false]);
    match(placeholder, /[\da-f]{32}/);

    const program = await (await fetch(`${url}/v1/programs/Neon`)).text();
    const views = [program, log(), await command("history", "Neon/1", "-o", "json"), await command("history", "Neon/1")];
    ok(views[2].includes("connecting to [secret]"), views[2]);
    for (const value of [password, webhookKey, linkKey, awsKey, pem.split("\n")[3]]) {
      doesNotMatch(views.join(), new RegExp(value.split(/[+/=]/).reduce((one, other) => (one.length > other.length ? one : other))));
    }
    console.log("a mock has verified the requests of Neon, svix, GitHub, Google and AWS");
  });
} finally {
  server.close();
}
