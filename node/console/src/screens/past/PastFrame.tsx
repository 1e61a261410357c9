// The amber frame that marks a page as showing the past.
import { Button } from "@mantine/core";
import { History } from "lucide-react";
import type { ReactNode } from "react";
import { formatCount } from "../../lib/format";
import classes from "./past.module.css";
import { useGoToStep, usePastStep } from "./position";

interface Props {
  active: boolean;
  notice: ReactNode;
  onLive: () => void;
  children: ReactNode;
}

/** Frames the page and shows a notice while `active`. The children stay mounted and in place. */
export function AmberFrame({ active, notice, onLive, children }: Props): ReactNode {
  return (
    <div className={classes.frame} data-past={active || undefined}>
      {children}
      {active && <div className={classes.border} />}
      {active && (
        <section className={classes.notice} aria-label="Viewing the past">
          <History size={16} aria-hidden />
          <span>{notice}</span>
          <Button size="compact-sm" color="dark" onClick={onLive}>
            Return to live
          </Button>
        </section>
      )}
    </div>
  );
}

/** Frames the instance page while the URL selects a step. */
export function PastFrame({ children }: { children: ReactNode }): ReactNode {
  const step = usePastStep();
  const goToStep = useGoToStep();
  return (
    <AmberFrame
      active={step !== undefined}
      notice={`Viewing the past, at turn ${formatCount(step ?? 0)}. Changes are disabled.`}
      onLive={() => goToStep(undefined)}
    >
      {children}
    </AmberFrame>
  );
}
