// Reads `data:` URLs, which need no request.

import type { Outcome } from "./protocol.ts";

const BASE64_SUFFIX = /; *base64$/i;
const MEDIA_TYPE = /^([\w!#$%&'*+.^`|~-]+\/[\w!#$%&'*+.^`|~-]+)\s*(;.*)?$/;
const PARAMETER = /;\s*([\w!#$%&'*+.^`|~-]+)=("(?:[^"\\]|\\.)*"|[^;]+)/g;

function mediaType(text: string): string {
  const match = MEDIA_TYPE.exec(text[0] === ";" ? `text/plain${text}` : text);
  if (!match) return "text/plain;charset=US-ASCII";
  const parameters = Array.from((match[2] ?? "").matchAll(PARAMETER), ([, name, given]) => {
    const value = given[0] === '"' ? given.slice(1, -1) : given.trimEnd();
    return `;${name.toLowerCase()}=${/^[\w!#$%&'*+.^`|~-]+$/.test(value) ? value : `"${value}"`}`;
  });
  return match[1].toLowerCase() + parameters.join("");
}

/** Returns the reply that `Http` would give. */
export function readDataUrl(url: string): Outcome {
  const comma = url.indexOf(",");
  const head = url.slice("data:".length, comma).trim();
  // A parsed URL is ASCII, so each character of the result is one byte.
  const text = url.slice(comma + 1).replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  const bytes = BASE64_SUFFIX.test(head) ? runtime.decodeBase64(text) : runtime.encodeLatin1(text);
  if (comma < 0 || !bytes) return { type: "error", code: "E-service-request", message: "the `data:` URL is malformed" };
  const headers = { "content-type": mediaType(head.replace(BASE64_SUFFIX, "")) };
  return { statusText: "OK", headers, base64: runtime.encodeBase64(bytes) };
}
