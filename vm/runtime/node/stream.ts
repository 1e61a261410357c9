// `node:stream`.

// The library reads `AbortController`, `Symbol.dispose` and `process.nextTick` from the globals.
import "../web/events.ts";
import "./internal/dispose.ts";
import "./internal/process_basics.ts";
import { stream } from "../libraries/node-streams.cjs";
import { duplexAdapters, readableAdapters, writableAdapters } from "./internal/web_adapters.ts";

Object.assign(stream.Readable, readableAdapters);
Object.assign(stream.Writable, writableAdapters);
Object.assign(stream.Duplex, duplexAdapters);

export default stream;
