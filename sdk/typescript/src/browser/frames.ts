// The frames of the live socket, and the checks of what a caller puts into them. A node closes the connection for an
// invalid frame, so one mistake would otherwise fail all the calls and subscriptions of the page.

import { LiveError } from "./errors.js";
import { findChange, withoutOmitted } from "./json.js";

export interface Address {
  worker: string;
  key: string;
}

export interface ReadyFrame {
  type: "ready";
  namespace: string;
  user: string;
  connection: string;
  expires_in_ms: number;
  message_bytes: number;
}

export interface ValueFrame {
  type: "result" | "value";
  id: number;
  value?: any;
}

export interface EventsFrame {
  type: "events";
  id: number;
  events: { id: string; value: unknown; at_ms: number }[];
  cursor?: string | null;
  gap?: boolean;
}

export interface ErrorFrame {
  type: "error";
  id: number;
  code: string;
  message: string;
  data?: unknown;
  ended?: boolean;
}

/** A frame that belongs to a call or a subscription. */
export type AnswerFrame = ValueFrame | EventsFrame | ErrorFrame;
export type NodeFrame = ReadyFrame | AnswerFrame | { type: "ping" };

export function errorOf({ code, message, data }: ErrorFrame): LiveError {
  return new LiveError(code, message, { data });
}

/** Returns a name or a key as text. */
export function checkedName(name: string | number, subject: string): string {
  const isValid = typeof name === "string" ? /^\P{Surrogate}+$/u.test(name) : Number.isFinite(name);
  if (isValid) return String(name);
  throw new LiveError("E-bad-address", `${subject} must be non-empty Unicode text or a number`);
}

/** Returns the JSON text of a value, unless JSON would change it. */
export function checkedJson(value: unknown, name: string, subject: string): string {
  const change = findChange(value, name);
  if (change) throw new LiveError("E-bad-body", `${subject} takes only JSON values, but ${change}`);
  return JSON.stringify(value);
}

/** Returns a copy of the arguments, so that later changes of the caller's objects do not reach a resent frame. */
export function checkedArguments(args: readonly unknown[], name: string): unknown[] {
  return JSON.parse(checkedJson(withoutOmitted(args), "args", `\`${name}\``)) as unknown[];
}

export function checkedCount(count: number, minimum: number, name: string): number {
  if (Number.isSafeInteger(count) && count >= minimum) return count;
  throw new LiveError("E-bad-request", `\`${name}\` is ${count}; it must be an integer of at least ${minimum}`);
}
