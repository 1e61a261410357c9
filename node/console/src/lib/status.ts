// The colour and shape of every status and outcome that the API reports.
import {
  ArrowRight,
  Ban,
  Check,
  Bug,
  Circle,
  CircleCheck,
  CircleDot,
  CircleMinus,
  CirclePause,
  CircleX,
  Clock,
  type LucideIcon,
  MailX,
  OctagonX,
  RotateCw,
  TriangleAlert,
  Undo2,
} from "lucide-react";

export type Tone = "info" | "success" | "warning" | "danger" | "neutral" | "accent";

/** The theme's colour for each tone. */
export const TONE_COLORS: Record<Tone, string> = {
  info: "blue",
  success: "green",
  warning: "yellow",
  danger: "red",
  neutral: "gray",
  accent: "indigo",
};

const TONE_ICONS: Record<Tone, LucideIcon> = {
  info: CircleDot,
  success: CircleCheck,
  warning: TriangleAlert,
  danger: CircleX,
  neutral: Circle,
  accent: CircleDot,
};

const GROUPS: [Tone, LucideIcon, string[]][] = [
  ["info", Clock, ["waiting", "waiting for a service", "accepted", "kept", "queued", "pending", "open"]],
  ["info", CircleDot, ["running", "taken by a service", "connecting"]],
  ["success", CircleCheck, ["completed", "live", "healthy", "available", "active", "current", "succeeded"]],
  ["success", Check, ["taken", "applied", "acknowledged", "answered", "subscribed"]],
  ["warning", RotateCw, ["backing-off", "retrying", "reconnecting"]],
  ["warning", CirclePause, ["paused"]],
  ["warning", Undo2, ["undone", "undoing"]],
  [
    "warning",
    TriangleAlert,
    ["draining", "lagging", "late", "dropped", "not found", "not-undone", "interrupted", "cut-off"],
  ],
  ["danger", CircleX, ["failed", "failing", "silent", "unavailable", "undo-failed", "expired"]],
  ["danger", MailX, ["dead-letter"]],
  ["danger", Bug, ["suspended"]],
  ["danger", TriangleAlert, ["handler-failed", "unresolved", "deadlocked", "bad-label", "near-limit"]],
  ["info", Clock, ["idle", "sleeping", "calling"]],
  ["neutral", OctagonX, ["killed"]],
  ["neutral", Ban, ["cancelled"]],
  ["neutral", ArrowRight, ["routed", "emitted", "sent"]],
  ["neutral", CircleMinus, ["ended", "repeated", "unsubscribed"]],
];

const STYLES = new Map(GROUPS.flatMap(([tone, icon, words]) => words.map((word) => [word, { tone, icon }] as const)));

/** Returns the tone of a status. Statuses that later releases add are neutral. */
export function statusTone(status: string): Tone {
  return STYLES.get(status)?.tone ?? "neutral";
}

/** Returns the words for the outcome of a turn. Beside a reply, "failed" alone would seem to describe its call. */
export function outcomeLabel(input: string, outcome: string): string {
  return input === "reply" && outcome === "failed" ? "run failed" : outcome;
}

/** Returns the shape of a status, or that of its tone if the status has none. */
export function statusIcon(status: string, tone: Tone = statusTone(status)): LucideIcon {
  const style = STYLES.get(status);
  return style?.tone === tone ? style.icon : TONE_ICONS[tone];
}
