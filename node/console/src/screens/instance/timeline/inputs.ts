// How each kind of input is named and drawn.
import {
  Activity,
  ArrowRightLeft,
  Ban,
  CornerDownLeft,
  Ellipsis,
  type LucideIcon,
  Mail,
  Moon,
  OctagonX,
  Play,
  RotateCcw,
  Timer,
  TriangleAlert,
} from "lucide-react";
import { previewJson } from "../../../lib/json";
import { callName, type CallRecord } from "../calls";
import type { Step } from "../model";

export const INPUTS: Record<string, { label: string; icon: LucideIcon }> = {
  start: { label: "Start", icon: Play },
  message: { label: "Message", icon: Mail },
  reply: { label: "Reply", icon: CornerDownLeft },
  attempt: { label: "Failed attempt", icon: TriangleAlert },
  progress: { label: "Progress", icon: Ellipsis },
  timer: { label: "Timer", icon: Timer },
  value: { label: "Source value", icon: Activity },
  restart: { label: "Restart", icon: RotateCcw },
  moved: { label: "Migration", icon: ArrowRightLeft },
  idle: { label: "Idle", icon: Moon },
  cancel: { label: "Cancel", icon: Ban },
  kill: { label: "Kill", icon: OctagonX },
};

/** Returns the name of a step's input. */
export function inputLabel({ input }: Step): string {
  return INPUTS[input]?.label ?? input;
}

/** Returns the sender of a step's input, or a name for its origin. */
export function counterpart({ from, input }: Step): string {
  return from ?? (input === "message" ? "Client" : input === "timer" ? "Timers" : "Run");
}

/** Returns how long the call that a reply ends took, if that is known. */
export function callDuration({ input, call, request, step, at_ms }: Step): number | undefined {
  const started = call?.started_ms ?? (request && request.step < step ? request.started_ms : undefined);
  return input === "reply" && started !== undefined ? Math.max(0, at_ms - started) : undefined;
}

/** Adds the record of its call to each reply. */
export function withRequests(steps: Step[], calls: CallRecord[]): Step[] {
  const byId = new Map(calls.map((call) => [call.id, call]));
  return steps.map((step) => (step.call ? { ...step, request: byId.get(step.call.id) } : step));
}

/** Returns the error of a step's turn, of one of its handlers, or of the call that it ends. */
export function errorOf({ error, handler_errors = [], call, request }: Step): string | undefined {
  const [failed] = handler_errors;
  if (error && request?.is_undo && !call?.error) return `The undo succeeded. The run's error: ${error.message}`;
  if (error) return error.message;
  if (failed) return `${failed.handler}: ${failed.error.message}`;
  return call?.error ? `${request ? callName(request) : "The call"} failed: ${call.error.message}` : undefined;
}

/** Returns one line about a step's input. */
export function describeInput({ input, message, attempt, outcome, request }: Step, maxLength: number): string {
  if (input === "attempt") return (attempt?.error ?? outcome).slice(0, maxLength);
  if (request?.method) return `${request.method} → ${previewJson(message ?? null, maxLength)}`;
  // The body of a timer is only its internal number.
  return message === undefined || input === "timer" ? "" : previewJson(message, maxLength);
}
