// The mock of external APIs. Paths below /slow respond after 250 ms, as a payment provider might.
import { randomBytes } from "node:crypto";
import http from "node:http";
import { chat, contacts } from "./data.js";

// Random text does not compress, and 256 versions keep responses from repeating within a log entry or a block.
const isVaried = Boolean(process.env.VARIED);
const text = sample => (isVaried ? randomBytes(sample.length).toString("base64").slice(0, sample.length) : sample);
const versions = Array.from({ length: isVaried ? 256 : 1 }, () => ({ contacts: contacts(text), chat: chat(text) }));
let served = 0;

http.createServer((request, response) => {
  const chunks = [];
  request.on("data", chunk => chunks.push(chunk)).on("end", () => {
    const body = versions[served++ % versions.length][request.url.split("/").pop()] ?? Buffer.concat(chunks);
    const respond = () => response.setHeader("content-type", "application/json").end(body);
    if (request.url.startsWith("/slow")) setTimeout(respond, 250); else respond();
  });
}).listen({ port: 19090, host: "127.0.0.1", backlog: 4096 });
