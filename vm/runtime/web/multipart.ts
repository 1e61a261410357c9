// Converts between the entries of a form and the body of a request or response.

import { File, bytesOf } from "./blob.ts";
import { joinAll } from "./bytes.ts";

export type Entry = [name: string, value: string | File];

export interface Multipart {
  bytes: ArrayBuffer;
  type: string;
}

const PARAMETER = /;\s*([^\s=;]+)\s*=\s*(?:"([^"]*)"|([^\s;]*))/g;

function normalizeLines(text: string): string {
  return text.replace(/\r\n?|\n/g, "\r\n");
}

function quote(name: string): string {
  return `"${name.replace(/["\r\n]/g, encodeURIComponent)}"`;
}

function encodeEntry([name, value]: Entry): ArrayBuffer {
  const head = `\r\nContent-Disposition: form-data; name=${quote(normalizeLines(name))}`;
  if (typeof value === "string") return runtime.encodeUtf8(`${head}\r\n\r\n${normalizeLines(value)}\r\n`);
  const type = value.type || "application/octet-stream";
  const fileHead = `${head}; filename=${quote(value.name)}\r\nContent-Type: ${type}\r\n\r\n`;
  return runtime.joinBytes(runtime.encodeUtf8(fileHead), bytesOf(value)!, runtime.encodeUtf8("\r\n"));
}

/** The boundary is a hash of the parts, so they cannot contain it, and a repeated request is equal to the first. */
export function encodeMultipart(entries: Entry[]): Multipart {
  const parts = entries.map(encodeEntry);
  const hash = runtime.encodeBase64(runtime.digest("SHA-256", joinAll(parts)));
  // The type of a blob is in lower case, and must still match the boundary.
  const boundary = `----troupe${hash.replace(/[+/=]/g, "0").slice(0, 32).toLowerCase()}`;
  const delimiter = runtime.encodeUtf8(`--${boundary}`);
  const bytes = joinAll([...parts.flatMap(part => [delimiter, part]), delimiter, runtime.encodeUtf8("--\r\n")]);
  return { bytes, type: `multipart/form-data; boundary=${boundary}` };
}

function parametersOf(header: string): Map<string, string> {
  return new Map(Array.from(header.matchAll(PARAMETER), match => [match[1].toLowerCase(), match[2] ?? match[3]]));
}

function malformed(problem: string): TypeError {
  return new TypeError(`the body is not valid multipart/form-data: ${problem}`);
}

function unquote(name: string): string {
  return name.replace(/%(22|0D|0A)/gi, decodeURIComponent);
}

/** Returns the file name, which servers also send in the form `filename*=UTF-8''…`. */
function filenameOf(parameters: Map<string, string>): string | undefined {
  const extended = /^utf-8'[^']*'(.*)$/i.exec(parameters.get("filename*") ?? "");
  if (extended) return runtime.parseQuery(`=${extended[1].replace(/[+&]/g, encodeURIComponent)}`)[0][1];
  const plain = parameters.get("filename");
  return plain && unquote(plain);
}

function decodeEntry(head: string, content: Uint8Array): Entry {
  const parameters = parametersOf(/^content-disposition:\s*form-data(.*)$/im.exec(head)?.[1] ?? "");
  const name = parameters.get("name");
  if (name === undefined) throw malformed("a part has no name");
  const filename = filenameOf(parameters);
  if (filename === undefined) return [unquote(name), runtime.decodeUtf8(content).text];
  const type = /^content-type:(.*)$/im.exec(head)?.[1].trim() ?? "text/plain";
  return [unquote(name), new File([content], filename, { type })];
}

function decodeMultipart(buffer: ArrayBuffer, boundary: string): Entry[] {
  // In Latin-1, a position in the text is a position in the bytes.
  const text = runtime.decodeLatin1(buffer);
  const bytes = new Uint8Array(buffer);
  const delimiter = `\r\n--${boundary}`;
  const entries: Entry[] = [];
  let at = text.startsWith(`--${boundary}`) ? -2 : text.indexOf(delimiter);
  if (at === -1) throw malformed("the boundary is missing");
  for (at += delimiter.length; !text.startsWith("--", at); ) {
    while (text[at] === " " || text[at] === "\t") at++;
    const headEnd = text.indexOf("\r\n\r\n", at);
    const end = text.indexOf(delimiter, headEnd + 2);
    if (!text.startsWith("\r\n", at) || headEnd < 0 || end < 0) throw malformed("a part is incomplete");
    entries.push(decodeEntry(runtime.decodeUtf8(bytes.subarray(at, headEnd)).text, bytes.subarray(headEnd + 4, end)));
    at = end + delimiter.length;
  }
  if (!/^--[ \t]*(\r\n|$)/.test(text.slice(at))) throw malformed("the last boundary is followed by other text");
  return entries;
}

export function decodeForm(bytes: ArrayBuffer, contentType: string): Entry[] {
  const essence = contentType.split(";", 1)[0].trim().toLowerCase();
  if (essence === "application/x-www-form-urlencoded") return runtime.parseQuery(runtime.decodeUtf8(bytes).text);
  const boundary = essence === "multipart/form-data" && parametersOf(contentType).get("boundary");
  if (!boundary) throw new TypeError(`a body of type "${contentType}" is not a form`);
  return decodeMultipart(bytes, boundary);
}
