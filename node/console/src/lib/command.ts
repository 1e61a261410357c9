// Builds the shell commands that are equivalent to the console's actions.
import { currentNamespace } from "./paths";
import { storedToken } from "./token";

const DEFAULT_URL = "http://127.0.0.1:7070";

/** A command-line argument. Lists are flattened; `false`, `null`, `undefined` and `""` are left out. */
export type Argument = string | number | false | null | undefined | Argument[];

function octalBytes(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}

/** Quotes one word for a POSIX shell, if necessary. */
export function quote(word: string): string {
  // A terminal would act on a pasted control character, even between quotes.
  if (/\p{Cc}/u.test(word)) return `$'${word.replace(/[\p{Cc}'\\]/gu, octalBytes)}'`;
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Returns a flag with its value, or nothing if there is no value. */
export function option(flag: string, value: string | number | null | undefined): string[] {
  if (value == null || value === "") return [];
  // A separate value that starts with a dash would be parsed as another flag.
  return String(value).startsWith("-") ? [`${flag}=${value}`] : [flag, String(value)];
}

function words(argument: Argument): string[] {
  if (Array.isArray(argument)) return argument.flatMap(words);
  return argument == null || argument === false || argument === "" ? [] : [quote(String(argument))];
}

/** Returns a `troupe` command for this node and namespace. Options at their default are left out. */
export function troupe(...args: Argument[]): string {
  return troupeIn(args[0] === "cluster" ? "default" : currentNamespace(), ...args);
}

/** Returns a `troupe` command for another namespace. */
export function troupeIn(namespace: string, ...args: Argument[]): string {
  return words([
    "troupe",
    args,
    namespace !== "default" && option("--namespace", namespace),
    location.origin !== DEFAULT_URL && option("--url", location.origin),
  ]).join(" ");
}

const CLUSTER_WIDE = /^\/v1\/(cluster|dev|whoami|sign-in|info|namespaces|answers|ns)([/?]|$)/;

/** Moves a `/v1` path into the current namespace, unless it is cluster-wide. */
export function inNamespace(path: string): string {
  if (!path.startsWith("/v1/") || CLUSTER_WIDE.test(path)) return path;
  return `/v1/ns/${encodeURIComponent(currentNamespace())}${path.slice("/v1".length)}`;
}

/** Returns a `curl` command, for requests that have no `troupe` command. `path` must be percent-encoded. */
export function curl(method: "GET" | "POST" | "DELETE", path: string, body?: unknown): string {
  const request = words([
    method !== "GET" && ["-X", method],
    location.origin + inNamespace(path),
    body !== undefined && ["-d", JSON.stringify(body)],
  ]);
  if (storedToken()) request.push('-H "Authorization: Bearer $(cat "$TROUPE_TOKEN_FILE")"');
  return ["curl", ...request].join(" ");
}
