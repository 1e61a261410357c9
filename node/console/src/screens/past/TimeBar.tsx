// The time bar of an instance, which selects a step of its history.
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { Time } from "../../components/Time";
import { useUrlState } from "../../lib/navigation";
import { usePastStep } from "./position";
import { useStep } from "./queries";
import { Scrubber } from "./Scrubber";

/** Reads and writes `?step=`. Without it, the page is live. */
export function TimeBar({ instance }: { instance: Schemas["InstanceView"] }): ReactNode {
  const [, setParams] = useUrlState();
  const step = usePastStep();
  const { data, isError } = useStep(instance, step);

  const caption = (): ReactNode => {
    if (step === undefined) return "Following new turns";
    if (step < instance.history_first) return "Pruned";
    if (step > instance.step) return "Has not happened yet";
    if (data) return <Time ms={data.event.at_ms} mode="precise" />;
    return isError ? "Cannot be replayed" : "Loading…";
  };
  return (
    <Scrubber
      noun="Turn"
      first={Math.min(instance.history_first, instance.step)}
      last={instance.step}
      value={step}
      // Back returns to the present in one go, not through every position of a drag.
      onChange={(next) => setParams({ step: next }, { replace: step !== undefined && next !== undefined })}
      caption={caption()}
    />
  );
}
