// The Timeline tab: recent steps as lanes, and all steps as a live list.
import { Select, Stack, Switch } from "@mantine/core";
import { type ReactNode, useMemo, useState } from "react";
import { EmptyState } from "../../../components/EmptyState";
import { Section } from "../../../components/Section";
import { troupe } from "../../../lib/command";
import { useUrlState } from "../../../lib/navigation";
import { paths } from "../../../lib/paths";
import { usePastStep } from "../../past";
import type { CallPage } from "../calls";
import classes from "../instance.module.css";
import { LiveTable, PrunedNote, StreamBadge } from "../LiveTable";
import { addressOf, type ScopeProps, type Step } from "../model";
import { useCalls, useReadTime } from "../queries";
import { useSteps } from "../useSteps";
import { CallTable } from "./CallTable";
import { INPUTS, withRequests } from "./inputs";
import { LaneChart } from "./LaneChart";
import { openMarks } from "./lanes";
import { describeSteps, withStepNames } from "./stepNames";
import { foldSteps, stepColumns } from "./stepRows";

/** The size of a page, and the number of steps that the chart draws. */
const PAGE_SIZE = 100;
const INPUT_OPTIONS = Object.entries(INPUTS).map(([value, { label }]) => ({ value, label }));

function Lanes({
  instance,
  steps,
  calls,
  showsWaits,
}: Pick<ScopeProps, "instance"> & { steps: Step[]; calls: CallPage | undefined; showsWaits: boolean }): ReactNode {
  const [{ scale }, setParams] = useUrlState();
  const now = useReadTime(instance);
  const recent = useMemo(() => steps.slice(0, PAGE_SIZE), [steps]);
  const open = useMemo(
    () => (showsWaits ? openMarks(instance, recent, calls?.calls ?? [], now) : []),
    [showsWaits, instance, recent, calls, now],
  );
  // Steps that all happened in one instant have nothing to show on a time axis.
  if (open.length === 0 && recent[0]?.at_ms === recent.at(-1)?.at_ms && !recent[0]?.call) return null;
  return (
    <div className={classes.lanes}>
      <LaneChart
        steps={recent}
        open={open}
        isCompressed={scale !== "linear"}
        onStep={(step) => setParams({ tab: "steps", step })}
      />
    </div>
  );
}

export function TimelineTab({ instance, scope }: ScopeProps): ReactNode {
  const [{ input, scale, run }, setParams] = useUrlState();
  const list = useSteps({ instance, scope }, { name: "timeline", input, pageSize: PAGE_SIZE });
  const [opened, setOpened] = useState<ReadonlySet<number>>(new Set());
  const toggle = (oldest: number): void =>
    setOpened(new Set(opened.has(oldest) ? [...opened].filter((other) => other !== oldest) : [...opened, oldest]));
  const calls = useCalls(instance, scope.earlier?.last_step).data;
  const steps = useMemo(() => {
    const records = calls?.calls ?? [];
    return withStepNames(withRequests(list.items, records), records);
  }, [list.items, calls]);
  const rows = useMemo(
    () => (input ? steps.map((step) => ({ step })) : foldSteps(steps, opened)),
    [input, steps, opened],
  );
  const isPartial = list.items.length > PAGE_SIZE || list.query.hasNextPage;
  return (
    <Stack>
      <Section
        flush
        title="Timeline"
        description={isPartial && `The chart shows the latest ${Math.min(PAGE_SIZE, list.items.length)} turns.`}
        actions={
          <>
            {list.stream.status !== "live" && <StreamBadge list={list} />}
            <Switch
              size="xs"
              mx={4}
              label="Compress gaps"
              checked={scale !== "linear"}
              onChange={({ target }) => setParams({ scale: target.checked ? null : "linear" })}
            />
            <Select
              size="xs"
              w={150}
              aria-label="Filter by input"
              data={[{ value: "", label: "All inputs" }, ...INPUT_OPTIONS]}
              allowDeselect={false}
              value={input ?? ""}
              onChange={(value) => setParams({ input: value })}
            />
          </>
        }
      >
        {list.items.length > 0 && (
          <Lanes instance={instance} steps={steps} calls={calls} showsWaits={!scope.earlier && !input} />
        )}
        <LiveTable
          list={list}
          label="Turns"
          rows={rows}
          columns={stepColumns(instance, steps.some(describeSteps), toggle)}
          rowId={({ step }) => String(step.step)}
          rowHref={({ step }) => paths.instance(instance.name, instance.key, { tab: "steps", step: step.step, run })}
          activeId={usePastStep()?.toString()}
          empty={
            <EmptyState
              title={input ? "No turns with this input" : "No retained turns"}
              command={troupe("history", addressOf(instance))}
            />
          }
        />
        <PrunedNote instance={instance} />
      </Section>
      <CallTable page={calls} />
    </Stack>
  );
}
