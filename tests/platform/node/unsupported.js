// What workers lack loads, and throws when it is used.

import { request } from "node:https";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import net from "node:net";
import { promisify } from "node:util";
import { brotliCompressSync } from "node:zlib";

export const expected = {
  loaded: ["undefined", "function", "function", false],
  refused: [
    "E-unsupported `Socket` of `node:net`",
    "E-unsupported `connect` of `node:net`",
    "E-unsupported `a.b` of `node:net`",
    "E-unsupported `createServer` of `node:http`",
    "E-unsupported the option `cert` of an HTTP request",
    "E-unsupported `brotliCompressSync` of `node:zlib`",
    "MODULE_NOT_FOUND Cannot find module 'fs'",
  ],
  node: "undefined",
};

export async function work(pause) {
  class Connection extends net.Socket {}
  const [connect, require] = [promisify(net.connect), createRequire("/")];
  // Bundlers copy a module in this way.
  const copy = Object.assign(Object.create(Object.getPrototypeOf(net)), net);
  await pause();
  const uses = [
    () => new Connection(),
    connect,
    () => copy.a.b(),
    createServer,
    () => request("https://127.0.0.1:1", { cert: "x" }),
    () => brotliCompressSync(""),
    () => require("fs"),
  ];
  const describe = error => `${error.code} ${error.message.split(/ is not available|;/)[0]}`;
  return {
    loaded: [typeof net.then, typeof copy.connect, typeof copy.default.isIP, {} instanceof net.Socket],
    refused: await Promise.all(uses.map(use => Promise.resolve().then(use).catch(describe))),
    node: typeof process.versions.node,
  };
}
