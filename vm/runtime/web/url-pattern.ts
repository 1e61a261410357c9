// `URLPattern`.
// @globals URLPattern

// The library looks for `URL` in the global object.
import "./url.ts";
import { URLPattern } from "../libraries/url-pattern.cjs";

Object.defineProperty(URLPattern, "name", { value: "URLPattern" });
runtime.defineGlobals({ URLPattern });
