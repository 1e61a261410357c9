// The input of a step: its kind, sender and body.
import { Stack, Text } from "@mantine/core";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { JsonView } from "../../components/JsonView";
import { InstanceLink } from "../../components/links";
import classes from "./past.module.css";

/** Shows what a step received. */
export function StepInput({ event }: { event: Schemas["HistoryEvent"] }): ReactNode {
  return (
    <Stack gap={6}>
      <Text size="sm" className={classes.wrap}>
        <b>{event.input}</b>
        {event.from && (
          <>
            {" from "}
            <InstanceLink address={event.from} />
          </>
        )}
      </Text>
      {event.message !== undefined && <JsonView value={event.message} label="Input" depth={1} maxHeight={240} />}
    </Stack>
  );
}
