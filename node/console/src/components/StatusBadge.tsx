// A status as a word, a shape and a colour.
import { Badge } from "@mantine/core";
import { createElement, type ReactNode } from "react";
import { statusIcon, statusTone, type Tone, TONE_COLORS } from "../lib/status";

export interface StatusBadgeProps {
  status: string;
  /** Replaces the status as the text. */
  label?: ReactNode;
  tone?: Tone;
}

export function StatusBadge({ status, label, tone = statusTone(status) }: StatusBadgeProps): ReactNode {
  const icon = createElement(statusIcon(status, tone), { size: 12, strokeWidth: 2.4 });
  return (
    <Badge
      component="span"
      color={TONE_COLORS[tone]}
      leftSection={icon}
      miw="max-content"
      style={{ verticalAlign: "middle" }}
    >
      {label ?? status}
    </Badge>
  );
}
