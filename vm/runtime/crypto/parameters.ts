// Converts the arguments of `SubtleCrypto`, and finds the algorithm that they name.

import { isBufferSource, isObject, toChoice } from "../web/idl.ts";
import { ASYMMETRIC } from "./asymmetric.ts";
import { WEB_HASHES } from "./hashes.ts";
import { stateOf } from "./key.ts";
import type { Jwk } from "./material.ts";
import { type KeyData, type Operations, type Parameters, type Permissions, type Scheme, fail } from "./scheme.ts";
import { SYMMETRIC } from "./symmetric.ts";

export const SCHEMES: Record<string, Scheme> = { ...SYMMETRIC, ...ASYMMETRIC };

const NAMES = new Map(Object.keys(SCHEMES).map(name => [name.toUpperCase(), name]));
const USAGES = ["encrypt", "decrypt", "sign", "verify", "deriveKey", "deriveBits", "wrapKey", "unwrapKey"];
const INTEGER_MAX = 2 ** 32 - 1;

/** An operation of an algorithm, with its converted parameters. */
export interface Selection<Operation extends keyof Operations> {
  parameters: Parameters;
  run: Operations[Operation];
}

export function copy(data: unknown): ArrayBuffer {
  return runtime.joinBytes(data as BufferSource);
}

function nameOf(algorithm: unknown): string {
  const name = isObject(algorithm) ? (algorithm as { name?: unknown }).name : algorithm;
  if (name === undefined) throw new TypeError("an algorithm is missing; give its name, or an object with a `name`");
  return `${name}`;
}

function unsupported(name: string, supported: string[]): never {
  fail("NotSupportedError", `the algorithm ${name} is not supported; use ${supported.join(", ")}`);
}

export function toHash(algorithm: unknown): string {
  const name = nameOf(algorithm);
  return WEB_HASHES.includes(name.toUpperCase()) ? name.toUpperCase() : unsupported(name, WEB_HASHES);
}

function toMember(member: string, value: unknown): unknown {
  if (member === "hash") return { name: toHash(value) };
  if (member === "namedCurve") return `${value}`;
  if (member === "public") return stateOf(value);
  if (!/length|iterations/i.test(member)) return copy(value);
  const integer = Math.trunc(value as number);
  if (integer >= 0 && integer <= INTEGER_MAX) return integer;
  throw new TypeError(`\`${member}\` must be an integer from 0 to ${INTEGER_MAX}`);
}

/** Selects the first of `operations` that the algorithm has. */
export function select<Operation extends keyof Operations>(
  algorithm: unknown,
  ...operations: Operation[]
): Selection<Operation> {
  const given = nameOf(algorithm);
  const name = NAMES.get(given.toUpperCase());
  const operationOf = (scheme: string): Operation | undefined => operations.find(each => SCHEMES[scheme][each]);
  const operation = name && operationOf(name);
  if (!operation) unsupported(given, Object.keys(SCHEMES).filter(operationOf));
  const parameters: Record<string, unknown> = { name };
  for (const entry of SCHEMES[name].members[operation] ?? []) {
    const member = entry.replace("?", "");
    const value = isObject(algorithm) ? (algorithm as Record<string, unknown>)[member] : undefined;
    if (value !== undefined) parameters[member] = toMember(member, value);
    else if (member === entry) throw new TypeError(`the algorithm ${name} requires \`${member}\``);
  }
  return { parameters: parameters as unknown as Parameters, run: SCHEMES[name][operation] as Operations[Operation] };
}

export function toPermissions(extractable: unknown, usages: unknown): Permissions {
  if (!isObject(usages)) throw new TypeError("the usages must be an array");
  const given = [...(usages as Iterable<unknown>)].map(usage => toChoice(usage, USAGES, "usages"));
  return { extractable: Boolean(extractable), usages: [...new Set(given)] };
}

export function toFormat(format: unknown): KeyData["format"] {
  return toChoice(format, ["raw", "spki", "pkcs8", "jwk"], "format") as KeyData["format"];
}

export function toKeyData(format: KeyData["format"], data: unknown): KeyData {
  if (format !== "jwk") return { format, data: copy(data) };
  if (isObject(data) && !isBufferSource(data)) return { format, data: data as Jwk };
  throw new TypeError("a JSON Web Key must be an object");
}
