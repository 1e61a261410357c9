#!/usr/bin/env node
// Exports traces with the settings that vendors document, to a mock that needs TLS and a client certificate.
//
//   tests/operations/collectors.test.mjs BINARY
//
// Sources: https://docs.honeycomb.io/send-data/opentelemetry/ and https://langfuse.com/integrations/native/opentelemetry

import { deepStrictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withDevNode } from "../platform/dev-node.mjs";

const GRPC_PATH = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const FILES = { "entry.js": 'import { workflow } from "troupe"; export const Job = workflow(async () => 1);' };

const [binary] = process.argv.slice(2);
const directory = mkdtempSync(join(tmpdir(), "troupe-collectors-"));
const [keyFile, certificateFile] = ["key", "cert"].map(name => join(directory, name));
const words = "req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=collector -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
execFileSync("openssl", words.split(" "), { cwd: directory, stdio: "pipe" });
const cert = readFileSync(certificateFile);
const collector = createSecureServer({ key: readFileSync(keyFile), cert, ca: cert, requestCert: true, allowHTTP1: true });
collector.on("connection", socket => socket.unref());
await once(collector.listen(0, "127.0.0.1"), "listening");
const host = `127.0.0.1:${collector.address().port}`;

const VENDORS = [
  ["Honeycomb over gRPC", { ENDPOINT: host, HEADERS: "x-honeycomb-team=key" }, [GRPC_PATH, "key"]],
  ["Honeycomb over HTTP", { ENDPOINT: `https://${host}`, PROTOCOL: "http/protobuf", HEADERS: "x-honeycomb-team=key" }, ["/v1/traces", "key"]],
  ["Langfuse", { ENDPOINT: `https://${host}/api/public/otel`, HEADERS: "Authorization=Basic cGs6cw==" }, ["/api/public/otel/v1/traces", "Basic cGs6cw=="]],
];

try {
  for (const [name, settings, expected] of VENDORS) {
    const all = { ...settings, CERTIFICATE: certificateFile, CLIENT_CERTIFICATE: certificateFile, CLIENT_KEY: keyFile };
    const variables = Object.fromEntries(Object.entries(all).map(([key, value]) => [`OTEL_EXPORTER_OTLP_${key}`, value]));
    const received = once(collector, "request", { signal: AbortSignal.timeout(120_000) });
    await withDevNode({ binary, files: FILES, hosts: [], variables }, async node => {
      await node.run("Job", "1");
      const [{ url, headers }] = await received;
      deepStrictEqual([url, headers["x-honeycomb-team"] ?? headers.authorization], expected, name);
    });
  }
  console.log(`${VENDORS.length} collectors have received traces`);
} finally {
  collector.close();
  rmSync(directory, { recursive: true });
}
