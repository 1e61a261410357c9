// The State tab: the states, result and size of an instance, and its queries.
import { Alert, Grid, Stack } from "@mantine/core";
import { Braces } from "lucide-react";
import type { ReactNode } from "react";
import { EmptyState } from "../../../components/EmptyState";
import { Facts } from "../../../components/Facts";
import { JsonView } from "../../../components/JsonView";
import { Section } from "../../../components/Section";
import { troupe } from "../../../lib/command";
import { formatBytes, formatCount } from "../../../lib/format";
import { isWorkflowOrActor, stateTerm } from "../../../lib/terms";
import { PastState, StateValues, usePastStep } from "../../past";
import { useProgram } from "../../send/program";
import { addressOf, type Instance, type ScopeProps } from "../model";
import { Queries } from "./Queries";
import { Schedules, schedulesIn } from "./Schedules";

function StateHint({ instance }: { instance: Instance }): ReactNode {
  if (isWorkflowOrActor(instance.model))
    return "The fields of an actor, or of a workflow that is a class, appear here.";
  return (
    <>
      A script shows its state here with <code className="mono">state()</code> or{" "}
      <code className="mono">withState()</code>.
    </>
  );
}

function Values({ instance }: { instance: Instance }): ReactNode {
  const { state, result, computed, remarks = [] } = instance;
  const found = state.map((value, index) => schedulesIn(instance.state_names?.[index], value));
  const schedulesAt = isWorkflowOrActor(instance.model) ? found.findIndex(Boolean) : -1;
  const schedules = found[schedulesAt];
  const values: { title: string; value: unknown }[] = [];
  if (result !== undefined) values.push({ title: "Result", value: result });
  if (computed?.value !== undefined) values.push({ title: "Value", value: computed.value });
  return (
    <Stack gap="sm">
      {remarks.map((remark) => (
        <Alert key={remark} color="yellow" role="note">
          {remark}
        </Alert>
      ))}
      {values.map(({ title, value }, index) => (
        <Section key={index} title={title}>
          <JsonView value={value} label={title} maxHeight="70dvh" />
        </Section>
      ))}
      {state.length > 0 && (
        <Section title={stateTerm(instance)}>
          <StateValues instance={instance} states={state} step={instance.step} omitted={schedulesAt} />
        </Section>
      )}
      {schedules && (
        <Section title="Schedules" flush>
          <Schedules schedules={schedules} />
        </Section>
      )}
      {values.length === 0 && state.length === 0 && (
        <Section>
          <EmptyState icon={Braces} title="No visible state" command={troupe("get", addressOf(instance))}>
            <StateHint instance={instance} />
          </EmptyState>
        </Section>
      )}
    </Stack>
  );
}

export function StateTab({ instance, scope }: ScopeProps): ReactNode {
  const step = usePastStep() ?? scope.earlier?.last_step;
  const program = useProgram(instance.name, instance.program).data;
  if (step !== undefined) return <PastState instance={instance} step={step} />;
  const { size } = instance;
  const modules = Object.entries(size?.modules ?? {}).map(([label, bytes]) => ({ label, value: formatBytes(bytes) }));
  return (
    <Grid gap="sm">
      <Grid.Col span={{ base: 12, md: 7 }} miw={0}>
        <Values instance={instance} />
      </Grid.Col>
      <Grid.Col span={{ base: 12, md: 5 }} miw={0}>
        <Stack gap="sm">
          {program && program.queries.length > 0 && <Queries instance={instance} names={program.queries} />}
          <Section title="Size">
            <Facts
              layout="rows"
              items={[
                size && { label: "Stored", value: formatBytes(size.stored_bytes) },
                size && { label: "In memory", value: formatBytes(size.state_bytes) },
                ...modules,
                {
                  label: "Retained turns",
                  value: formatCount(Math.max(0, instance.step - instance.history_first + 1)),
                },
                { label: "Queued messages", value: formatCount(instance.mailbox) },
              ]}
            />
          </Section>
        </Stack>
      </Grid.Col>
    </Grid>
  );
}
