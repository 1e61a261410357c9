// `DOMException` and `QuotaExceededError`.
// @globals DOMException QuotaExceededError

import { defineConstants, defineInterfaces, toOptions } from "./idl.ts";

/** The names that have a numeric code, in the order of their codes from 1. Some codes have no name. */
const NAMES = (
  "IndexSize,,HierarchyRequest,WrongDocument,InvalidCharacter,,NoModificationAllowed,NotFound,NotSupported," +
  "InUseAttribute,InvalidState,Syntax,InvalidModification,Namespace,InvalidAccess,,TypeMismatch,Security,Network," +
  "Abort,URLMismatch,QuotaExceeded,Timeout,InvalidNodeType,DataClone"
).split(",");

const CONSTANTS =
  "INDEX_SIZE DOMSTRING_SIZE HIERARCHY_REQUEST WRONG_DOCUMENT INVALID_CHARACTER NO_DATA_ALLOWED " +
  "NO_MODIFICATION_ALLOWED NOT_FOUND NOT_SUPPORTED INUSE_ATTRIBUTE INVALID_STATE SYNTAX INVALID_MODIFICATION " +
  "NAMESPACE INVALID_ACCESS VALIDATION TYPE_MISMATCH SECURITY NETWORK ABORT URL_MISMATCH QUOTA_EXCEEDED TIMEOUT " +
  "INVALID_NODE_TYPE DATA_CLONE";

export class DOMException extends Error {
  #name: string;

  constructor(message: unknown = "", options: unknown = "Error") {
    const details = (typeof options === "object" && options ? options : { name: options }) as Error;
    super(`${message}`, details);
    // Failures and logs read errors without running getters, so the name is a data property.
    const name = details.name === undefined ? "Error" : `${details.name}`;
    Object.defineProperty(this, "name", { value: name, writable: true, configurable: true });
    this.#name = name;
    Error.captureStackTrace(this);
  }

  get code(): number {
    return NAMES.findIndex(name => name !== "" && `${name}Error` === this.#name) + 1;
  }
}

function toAmount(value: unknown, name: string): number | null {
  if (value === undefined) return null;
  const amount = Number(value);
  if (!Number.isFinite(amount)) throw new TypeError(`\`${name}\` must be a finite number`);
  if (amount < 0) throw new RangeError(`\`${name}\` cannot be negative`);
  return amount;
}

export class QuotaExceededError extends DOMException {
  #quota: number | null;
  #requested: number | null;

  constructor(message: unknown = "", options?: { quota?: number; requested?: number }) {
    super(message, "QuotaExceededError");
    const { quota, requested } = toOptions(options);
    this.#quota = toAmount(quota, "quota");
    this.#requested = toAmount(requested, "requested");
    if ((this.#requested ?? Infinity) < (this.#quota ?? 0)) throw new RangeError("`requested` is less than `quota`");
  }

  get quota(): number | null {
    return this.#quota;
  }

  get requested(): number | null {
    return this.#requested;
  }
}

defineConstants(DOMException, Object.fromEntries(CONSTANTS.split(" ").map((name, at) => [`${name}_ERR`, at + 1])));
defineInterfaces({ DOMException, QuotaExceededError });
