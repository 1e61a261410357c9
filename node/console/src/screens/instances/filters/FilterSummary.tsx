// Shows the conditions of an instance filter.
import { Code, Group, Text } from "@mantine/core";
import type { ReactElement } from "react";
import { useTimeZone } from "../../../lib/time";
import { type InstanceFilter, labelPairs } from "./filter";
import { describeBounds } from "./timeRange";

export type Condition = [name: string, value: string | null | undefined];

/** Shows conditions, leaving out those without a value. `all` describes an empty filter. */
export function Conditions(props: { conditions: Condition[]; all: string }): ReactElement {
  const conditions = props.conditions.filter(([, value]) => value);
  if (conditions.length === 0) return <Text size="sm">{props.all}</Text>;
  return (
    <Group gap={6}>
      {conditions.map(([name, value]) => (
        <Code key={`${name} ${value}`} style={{ overflowWrap: "anywhere" }}>
          {name}: <b>{value}</b>
        </Code>
      ))}
    </Group>
  );
}

/** Without a filter, the instances were listed individually. */
export function FilterSummary({ filter }: { filter: InstanceFilter | null | undefined }): ReactElement {
  const [zone] = useTimeZone();
  if (!filter) return <Text size="sm">Selected individually</Text>;
  return (
    <Conditions
      all="All instances in the namespace"
      conditions={[
        ["worker", filter.worker],
        ["status", filter.status],
        ...labelPairs(filter.where).map((pair): Condition => ["label", pair]),
        ["key prefix", filter.key_prefix],
        ["program", filter.program?.slice(0, 8)],
        ["error", filter.code],
        ["failure group", filter.problem],
        ["started", describeBounds({ ...filter, since_ms: filter.since_ms || undefined }, zone)],
      ]}
    />
  );
}
