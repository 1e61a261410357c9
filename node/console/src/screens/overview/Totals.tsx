// The namespace's totals by status, each a link to its list.
import { Group, SimpleGrid, Text } from "@mantine/core";
import { createElement, type ReactElement } from "react";
import type { Schemas } from "../../api/client";
import { RouterLink } from "../../components/links";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { statusIcon, statusTone, TONE_COLORS } from "../../lib/status";
import { useLetterCounts } from "../dead-letters/letters";
import { countOf } from "../instances/counts";
import classes from "./Totals.module.css";

export const STATUS_LABELS = [
  ["waiting", "Waiting"],
  ["paused", "Paused"],
  ["completed", "Completed"],
  ["backing-off", "Backing off"],
  ["suspended", "Suspended"],
  ["failed", "Failed"],
] as const;

interface TileProps {
  label: string;
  status: string;
  href: string;
  count: number | undefined;
  isLowerBound?: boolean;
}

function Tile({ label, status, href, count, isLowerBound }: TileProps): ReactElement {
  const tone = statusTone(status);
  const color = count ? `var(--mantine-color-${TONE_COLORS[tone]}-text)` : "var(--mantine-color-dimmed)";
  return (
    <RouterLink href={href} className={classes.tile}>
      <Group gap={6} wrap="nowrap">
        {createElement(statusIcon(status), { size: 14, color })}
        <Text size="sm" c="dimmed">
          {label}
        </Text>
      </Group>
      <Text fz={26} fw={600} lh={1.35} c={count && tone === "danger" ? "red" : undefined}>
        {count === undefined ? "—" : formatCount(count)}
        {isLowerBound && "+"}
      </Text>
    </RouterLink>
  );
}

export function Totals({ workers }: { workers: Schemas["CountView"][] }): ReactElement {
  const letters = useLetterCounts({}).data;
  return (
    <SimpleGrid cols={{ base: 2, xs: 4, lg: 7 }} spacing="sm" role="group" aria-label="Totals">
      {STATUS_LABELS.map(([status, label]) => (
        <Tile
          key={status}
          label={label}
          status={status}
          href={paths.instances({ status })}
          count={countOf(workers, status)}
        />
      ))}
      <Tile
        label="Dead letters"
        status="dead-letter"
        href={paths.deadLetters()}
        count={letters?.letters}
        isLowerBound={letters?.is_more}
      />
    </SimpleGrid>
  );
}
