// `DOMException`.

/** The names that have a numeric code, in the order of their codes from 1. Some codes have no name. */
const CODE_NAMES =
  "IndexSize,,HierarchyRequest,WrongDocument,InvalidCharacter,,NoModificationAllowed,NotFound,NotSupported," +
  "InUseAttribute,InvalidState,Syntax,InvalidModification,Namespace,InvalidAccess,,TypeMismatch,Security,Network," +
  "Abort,URLMismatch,QuotaExceeded,Timeout,InvalidNodeType,DataClone";

export class DOMException extends Error {
  constructor(message: unknown = "", options: unknown = "Error") {
    const details = (typeof options === "object" && options ? options : { name: options }) as Error;
    super(`${message}`, details);
    // Failures and logs read errors without running getters, so the name is a data property.
    const name = details.name === undefined ? "Error" : `${details.name}`;
    Object.defineProperty(this, "name", { value: name, writable: true, configurable: true });
    Error.captureStackTrace(this);
  }

  get code(): number {
    return CODE_NAMES.split(",").findIndex(name => name !== "" && `${name}Error` === this.name) + 1;
  }
}

runtime.defineGlobals({ DOMException });
