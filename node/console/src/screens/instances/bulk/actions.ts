// The actions of a batch as a menu shows them. The first load of the instance list includes this, but not `batch.ts`.
import { Ban, Check, Eraser, type LucideIcon, OctagonX, Pause, Play, RotateCcw, RotateCw } from "lucide-react";
import type { Schemas } from "../../../api/client";

export type BatchAction = Schemas["BatchAction"];

export const ACTIONS: Record<BatchAction, { label: string; icon: LucideIcon; danger: boolean }> = {
  pause: { label: "Pause", icon: Pause, danger: false },
  resume: { label: "Resume", icon: Play, danger: false },
  retry: { label: "Retry", icon: RotateCw, danger: false },
  dismiss: { label: "Dismiss", icon: Check, danger: false },
  restart: { label: "Restart", icon: RotateCcw, danger: true },
  cancel: { label: "Cancel", icon: Ban, danger: true },
  kill: { label: "Kill", icon: OctagonX, danger: true },
  erase: { label: "Erase", icon: Eraser, danger: true },
};
