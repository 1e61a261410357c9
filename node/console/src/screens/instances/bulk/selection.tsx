// The instances that the user has ticked in a table.
import { Button, Text } from "@mantine/core";
import { type ReactElement, useState } from "react";
import { formatCount } from "../../../lib/format";

export interface Selection {
  /** The state of each checkbox, by `NAME/KEY`. */
  selected: Record<string, boolean>;
  onChange: (selected: Record<string, boolean>) => void;
  addresses: string[];
}

/** Returns a selection for a `DataTable` whose row ids are addresses. */
export function useSelection(): Selection {
  const [selected, onChange] = useState<Record<string, boolean>>({});
  return { selected, onChange, addresses: Object.keys(selected).filter((address) => selected[address]) };
}

export function SelectionSummary({ selection }: { selection: Selection }): ReactElement {
  return (
    <>
      <Text size="sm" fw={600}>
        {formatCount(selection.addresses.length)} selected
      </Text>
      <Button variant="subtle" color="gray" size="compact-sm" onClick={() => selection.onChange({})}>
        Deselect
      </Button>
    </>
  );
}
