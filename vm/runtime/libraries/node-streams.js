export { default as stream } from "readable-stream/lib/stream.js";
