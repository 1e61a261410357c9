// Shows the differences between two lists of states, one value per line.
import { Button, Group, Stack, Text } from "@mantine/core";
import { type ReactNode, useMemo, useState } from "react";
import { previewJson } from "../../lib/json";
import { type Change, findChanges } from "./changes";
import { pathLabel, type StatePath } from "./expressions";
import classes from "./past.module.css";

/** Shows a value before and after a change. */
export function ValueChange({ before, after }: Omit<Change, "path">): ReactNode {
  const side = (name: string, value: unknown): ReactNode =>
    value === undefined ? (
      <Text span inherit c="dimmed" fs="italic">
        nothing
      </Text>
    ) : (
      <span className={`mono ${classes.value}`} data-side={name}>
        {previewJson(value, 100)}
      </span>
    );
  return (
    <>
      {side("before", before)} → {side("after", after)}
    </>
  );
}

interface Props {
  before: unknown[];
  after: unknown[];
  /** The text to show if nothing differs. */
  empty: string;
  action?: (path: StatePath) => ReactNode;
}

/** Lists the first differences, and more on request. */
export function ChangeList({ before, after, empty, action }: Props): ReactNode {
  const [limit, setLimit] = useState(12);
  const changes = useMemo(() => findChanges(before, after, limit + 1), [before, after, limit]);
  if (changes.length === 0) {
    return (
      <Text size="sm" c="dimmed">
        {empty}
      </Text>
    );
  }
  return (
    <Stack gap={6}>
      {changes.slice(0, limit).map((change) => (
        <Group key={JSON.stringify(change.path)} gap="xs" justify="space-between" align="baseline" wrap="nowrap">
          <Text size="sm" className={classes.wrap}>
            <Text span fw={600} className="mono" mr={4}>
              {pathLabel(change.path)}
            </Text>{" "}
            <ValueChange before={change.before} after={change.after} />
          </Text>
          {action?.(change.path)}
        </Group>
      ))}
      {changes.length > limit && (
        <Button variant="subtle" size="compact-sm" onClick={() => setLimit(limit + 100)}>
          Show more changes
        </Button>
      )}
    </Stack>
  );
}
