// The states of an instance at one step, with a "Why" button on every value.
import { Alert, Stack, Text } from "@mantine/core";
import { Braces } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { EmptyState } from "../../components/EmptyState";
import { JsonView } from "../../components/JsonView";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { stateTerm } from "../../lib/terms";
import { CopyCommand } from "./CopyCommand";
import { MissingStep } from "./MissingStep";
import { addressOf, isRetained, usePastStates } from "./queries";
import { useWhy } from "./Why";

interface Props {
  instance: Schemas["InstanceView"];
  step: number;
}

interface StateValuesProps extends Props {
  states: unknown[];
  /** The index of a state that is shown elsewhere. It stays in `states`, because "Why" refers to them by index. */
  omitted?: number;
}

/** Shows states as trees. `step` is the step after which they had these values. */
export function StateValues({ instance, states, step, omitted }: StateValuesProps): ReactNode {
  const why = useWhy(instance, step);
  // The names describe the blocks that the run is in now, which may be other blocks than at an earlier step.
  const names = step === instance.step ? instance.state_names : undefined;
  const count = states.filter((_, index) => index !== omitted).length;
  return (
    <Stack gap="sm">
      {states.map((state, index) => {
        if (index === omitted) return null;
        const name = names?.[index] ?? (count > 1 ? `State ${index + 1}` : undefined);
        return (
          <div key={index}>
            {name && (
              <Text size="sm" fw={600} mb={4}>
                {name}
              </Text>
            )}
            <JsonView value={state} label={name ?? "State"} action={(path) => why.button([index, ...path])} />
          </div>
        );
      })}
      {why.dialog}
    </Stack>
  );
}

/** The content of the State tab in the past. */
export function PastState({ instance, step }: Props): ReactNode {
  const query = usePastStates(instance, step);
  if (!isRetained(instance, step)) return <MissingStep instance={instance} step={step} />;
  const command = troupe("replay", addressOf(instance), "--at", step);
  return (
    <QueryState query={query}>
      {({ steps: [past], first_difference: difference }) => (
        <Section
          title={`${stateTerm(instance)} after turn ${formatCount(past?.event.step ?? step)}`}
          description="Reconstructed from history."
          actions={<CopyCommand command={command} of="State" />}
        >
          {difference != null && (
            <Alert color="red" mb="sm" title="This state is unreliable">
              The replay of turn {formatCount(difference)} differs from history. Please report this as a bug.
            </Alert>
          )}
          {past?.state?.length ? (
            <StateValues instance={instance} states={past.state} step={past.event.step} />
          ) : (
            <EmptyState icon={Braces} title="No state at this turn">
              {past?.state
                ? "The run had no state after this turn."
                : "No run was active after this turn, or its start has been pruned."}
            </EmptyState>
          )}
        </Section>
      )}
    </QueryState>
  );
}
