// Explains why a step outside the retained history cannot be shown.
import { Button } from "@mantine/core";
import { History } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { EmptyState } from "../../components/EmptyState";
import { Section } from "../../components/Section";
import { formatCount } from "../../lib/format";
import { useGoToStep } from "./position";

/** Offers the nearest step that exists. */
export function MissingStep({ instance, step }: { instance: Schemas["InstanceView"]; step: number }): ReactNode {
  const goToStep = useGoToStep();
  const isPruned = step < instance.history_first;
  const nearest = isPruned ? instance.history_first : instance.step;
  const hasHistory = instance.history_first <= instance.step;
  return (
    <Section>
      <EmptyState
        icon={History}
        title={`Turn ${formatCount(step)} ${isPruned ? "has been pruned" : "has not happened yet"}`}
        action={
          hasHistory && (
            <Button variant="default" onClick={() => goToStep(nearest)}>
              Go to turn {formatCount(nearest)}
            </Button>
          )
        }
      >
        {hasHistory
          ? `The history has turns ${formatCount(instance.history_first)} to ${formatCount(instance.step)}.`
          : "No turn of this instance is retained."}
        {isPruned && " Older turns exceeded a retention limit."}
      </EmptyState>
    </Section>
  );
}
