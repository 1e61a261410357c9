// Lists the first instances of a batch.
import { Group, Text } from "@mantine/core";
import type { ReactElement } from "react";
import { InstanceLink } from "../../../components/links";
import { formatCount } from "../../../lib/format";
import type { Batch } from "./batch";

export function Examples({ batch }: { batch: Batch }): ReactElement {
  const others = batch.selected - batch.examples.length;
  return (
    <Group gap="md" style={{ rowGap: 6, overflowWrap: "anywhere" }}>
      {batch.examples.map((address) => (
        <InstanceLink key={address} address={address} />
      ))}
      {others > 0 && (
        <Text size="sm" c="dimmed">
          and {formatCount(others)} more
        </Text>
      )}
    </Group>
  );
}
