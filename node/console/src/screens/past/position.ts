// The step that the URL selects.
import { useCallback } from "react";
import { useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import type { InstanceName } from "./queries";

/** Returns the link to a step of an instance. */
export function stepHref({ name, key }: InstanceName, step: number): string {
  return paths.instance(name, key, { tab: "steps", step });
}

/** Parses a step number, which counts from 1. */
export function parseStep(text: string | undefined): number | undefined {
  return text !== undefined && /^[1-9]\d{0,14}$/.test(text) ? Number(text) : undefined;
}

/** Returns the past step that the page shows, or `undefined` if it shows the present. */
export function usePastStep(): number | undefined {
  return parseStep(useUrlState()[0].step);
}

/** Returns a function that moves the page to a step, or to the present. */
export function useGoToStep(): (step: number | undefined) => void {
  const [, setParams] = useUrlState();
  return useCallback((step) => setParams({ step }), [setParams]);
}
