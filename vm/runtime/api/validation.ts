// Checks inputs and arguments with any validator that implements Standard Schema.

import { FinalError, coded } from "./errors.ts";

interface Issue {
  message: string;
  path?: readonly (PropertyKey | { key: PropertyKey })[];
}

type Result = { value: unknown; issues?: undefined } | { issues: readonly Issue[] };

export interface Schema {
  "~standard": { validate(value: unknown): Result | Promise<Result> };
}

const ISSUES_MAX = 10;

export function isSchema(value: unknown): value is Schema {
  return typeof (value as Schema | undefined)?.["~standard"]?.validate === "function";
}

function pathOf(root: string, { path = [] }: Issue): string {
  const keys = path.map(part => (typeof part === "object" ? part.key : part));
  return root + keys.map(key => (typeof key === "number" ? `[${key}]` : `.${String(key)}`)).join("");
}

function valueOf(root: string, result: Result): unknown {
  if (!result.issues) return result.value;
  const issues = result.issues.slice(0, ISSUES_MAX).map(issue => ({ path: pathOf(root, issue), message: issue.message }));
  const message = issues.map(issue => `\`${issue.path}\` is invalid: ${issue.message}`).join("; ");
  throw Object.assign(coded(new FinalError(message), "E-invalid-input"), { issues });
}

/** Returns the values as their schemas have converted them. It is a promise only if a schema is asynchronous. */
export function validate(schemas: (Schema | undefined)[], values: unknown[], nameOf: (at: number) => string): unknown[] | Promise<unknown[]> {
  const results = Array.from({ length: Math.max(schemas.length, values.length) }, (_, at) =>
    schemas[at] ? schemas[at]["~standard"].validate(values[at]) : { value: values[at] });
  const convert = (all: Result[]): unknown[] => all.map((result, at) => valueOf(nameOf(at), result));
  return results.some(result => result instanceof Promise) ? Promise.all(results).then(convert) : convert(results as Result[]);
}
