// The filters above the list of dead letters. Each choice shows how many dead letters it selects.
import { type ComboboxItem, Group } from "@mantine/core";
import type { ReactElement } from "react";
import type { Schemas } from "../../api/client";
import { formatCount, splitAddress } from "../../lib/format";
import { ClearFilters, SelectFilter } from "../instances/filters/controls";
import { TimeFilter } from "../instances/filters/TimeFilter";
import { TIME_PARAMS } from "../instances/filters/timeRange";
import { type LetterFilter, useLetterCounts } from "./letters";

export const LETTER_PARAMS = ["to", "code", ...TIME_PARAMS];

function choices(groups: Schemas["DeadLetterGroup"][], field: "worker" | "code"): ComboboxItem[] {
  const totals = new Map<string, number>();
  for (const group of groups) totals.set(group[field], (totals.get(group[field]) ?? 0) + group.letters);
  return [...totals]
    .toSorted(([, one], [, other]) => other - one)
    .map(([value, letters]) => ({ value, label: `${value} (${formatCount(letters)})` }));
}

export function LetterFilters({ filter }: { filter: LetterFilter }): ReactElement {
  const groups = useLetterCounts({ since_ms: filter.since_ms, before_ms: filter.before_ms }).data?.groups ?? [];
  const worker = filter.to && splitAddress(filter.to).name;
  const withCode = groups.filter((group) => !filter.code || group.code === filter.code);
  const toWorker = groups.filter((group) => !worker || group.worker === worker);
  return (
    <Group gap="xs" role="search" aria-label="Dead letter filters">
      <SelectFilter param="to" label="Recipient" placeholder="All recipients" options={choices(withCode, "worker")} />
      <SelectFilter param="code" label="Error code" placeholder="Any error" options={choices(toWorker, "code")} />
      <TimeFilter label="Time" />
      <ClearFilters names={LETTER_PARAMS} />
    </Group>
  );
}
