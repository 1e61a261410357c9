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
export function callDuration({ input, call, at_ms }: Step): number | undefined {
  return input === "reply" && call?.started_ms != null ? Math.max(0, at_ms - call.started_ms) : undefined;
}

/** Returns one line about a step's input. */
export function describeInput({ input, message, attempt, outcome }: Step, maxLength: number): string {
  if (input === "attempt") return (attempt?.error ?? outcome).slice(0, maxLength);
  // The body of a timer is only its internal number.
  return message === undefined || input === "timer" ? "" : previewJson(message, maxLength);
}
