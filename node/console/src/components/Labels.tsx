// The labels of an instance. Each links to the instances that have it.
import { Group, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { paths } from "../lib/paths";
import classes from "./components.module.css";
import { RouterLink } from "./links";

export interface LabelsProps {
  labels: Record<string, string> | null | undefined;
  /** Limits the linked list to this worker. */
  worker?: string;
  /** Shows at most this many labels, on one line. */
  max?: number;
}

export function Labels({ labels, worker, max }: LabelsProps): ReactNode {
  const entries = Object.entries(labels ?? {});
  if (entries.length === 0) return null;
  const hidden = entries.slice(max ?? entries.length);
  return (
    <Group component="span" gap={4} wrap={max ? "nowrap" : "wrap"} miw={0}>
      {entries.slice(0, max).map(([name, value]) => (
        <RouterLink
          key={name}
          className={classes.label}
          href={paths.instances({ worker, where: new URLSearchParams([[name, value]]).toString() })}
          title={`${name}=${value}`}
        >
          <span>{name}=</span>
          {value}
        </RouterLink>
      ))}
      {hidden.length > 0 && (
        <Text span size="xs" c="dimmed" flex="none" title={hidden.map((entry) => entry.join("=")).join("\n")}>
          +{hidden.length}
        </Text>
      )}
    </Group>
  );
}
