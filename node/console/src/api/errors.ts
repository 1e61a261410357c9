// The error that every failed request throws.
import type { components } from "../../generated/schema";

export type Problem = components["schemas"]["Problem"];

/** A failed request. Failures that the browser detects itself have an empty `code`. */
export class ApiError extends Error {
  readonly problem: Problem;
  /** The HTTP status, or 0 if the node could not be reached. */
  readonly status: number;
  readonly code: string;

  constructor(problem: Problem) {
    super(problem.detail);
    this.name = "ApiError";
    this.problem = problem;
    this.status = problem.status;
    this.code = problem.code;
  }
}

/** Creates an error for a failure that no node reported. */
export function localError(status: number, title: string, detail: string, hint?: string): ApiError {
  return new ApiError({ type: "about:blank", code: "", status, title, detail, hint });
}

/** Returns whether `error` is a failed request with this HTTP status. */
export function isStatus(error: unknown, status: number): boolean {
  return error instanceof ApiError && error.status === status;
}

/** Returns whether repeating the request may succeed. */
export function isTransient(error: unknown): boolean {
  return error instanceof ApiError && [0, 429, 502, 503, 504].includes(error.status);
}

function isProblem(value: unknown): value is Problem {
  return typeof value === "object" && value !== null && "code" in value && "detail" in value && "title" in value;
}

/** Describes anything that was thrown as a problem. */
export function toProblem(error: unknown): Problem {
  if (error instanceof ApiError) return error.problem;
  if (isProblem(error)) return error;
  return localError(500, "Error", error instanceof Error ? error.message : String(error)).problem;
}

/** Reads an error response, which may also come from a proxy in front of the node. */
export async function responseError(response: Response): Promise<ApiError> {
  const body: unknown = await response.json().catch(() => undefined);
  if (isProblem(body)) return new ApiError(body);
  return localError(response.status, "Unexpected response", `The server responded with status ${response.status}.`);
}
