// The steps at which a replay with new code differs from history.
import { Alert, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { type Column, DataTable } from "../../components/DataTable";
import { JsonPreview } from "../../components/JsonView";
import { AppLink } from "../../components/links";
import { Section } from "../../components/Section";
import { formatCount, plural } from "../../lib/format";
import { ChangeList } from "../past/ChangeList";
import { stepHref } from "../past/position";
import type { InstanceName } from "../past/queries";
import { DIFFERENCES_MAX, type Replay, type StepPair } from "./replay";

function columns(instance: InstanceName): Column<StepPair>[] {
  return [
    {
      id: "step",
      header: "Turn",
      width: 68,
      cell: ({ recorded: { event } }) => (
        <AppLink href={stepHref(instance, event.step)}>{formatCount(event.step)}</AppLink>
      ),
    },
    {
      id: "input",
      header: "Input",
      wrap: true,
      hideBelow: "sm",
      cell: ({ recorded: { event } }) => (
        <div>
          <Text size="xs" c="dimmed">
            {event.input}
            {event.from && ` from ${event.from}`}
          </Text>
          {event.message !== undefined && <JsonPreview value={event.message} />}
        </div>
      ),
    },
    {
      id: "changes",
      header: "History → new code",
      minWidth: 200,
      wrap: true,
      cell: ({ recorded, replayed }) => (
        <ChangeList
          before={recorded.state ?? []}
          after={replayed.state ?? []}
          empty="The run is active on only one side."
        />
      ),
    },
  ];
}

interface Props {
  instance: InstanceName;
  replay: Replay;
  isComplete: boolean;
}

function Verdict({ instance, replay: { compared, differences, diverges, hasRun }, isComplete }: Props): ReactNode {
  if (!hasRun) {
    return (
      isComplete && (
        <Alert color="yellow" title="The new code did not run">
          A replay with new code begins at the start of a run, and the retained history has none.
        </Alert>
      )
    );
  }
  if (diverges !== undefined) {
    return (
      <Alert color="yellow" title="The new code behaves differently">
        At <AppLink href={stepHref(instance, diverges)}>turn {formatCount(diverges)}</AppLink> it sends or waits for
        something different. Later recorded inputs may not apply to it.
      </Alert>
    );
  }
  return (
    differences.length === 0 && (
      <Alert color="green" title="The new code behaves the same">
        It has the same effects and states in {isComplete ? "all" : "the first"} {plural(compared, "turn")}.
      </Alert>
    )
  );
}

/** Shows the result so far. */
export function ReplayResult(props: Props): ReactNode {
  const { compared, differences } = props.replay;
  const description =
    differences.length >= DIFFERENCES_MAX
      ? `The comparison stopped after the first ${DIFFERENCES_MAX}.`
      : `${formatCount(differences.length)} of ${plural(compared, "turn")}.`;
  return (
    <>
      <Verdict {...props} />
      {props.replay.hasRun && differences.length > 0 && (
        <Section flush title="Turns with a different state" description={description}>
          <DataTable
            label="Turns with a different state"
            rows={differences}
            columns={columns(props.instance)}
            rowId={({ recorded }) => String(recorded.event.step)}
          />
        </Section>
      )}
    </>
  );
}
