// Decides whether a batch can resume any of the instances that it would select.
import type { Schemas } from "../../../api/client";
import { requiresDecision } from "../../instance/model";

export type Candidate = Pick<Schemas["InstanceSummary"], "status" | "error">;

/**
 * Returns why a batch would resume nothing, if that is certain. `candidates` are all of its instances, if they are
 * known. `status` is that of its filter.
 */
export function resumeProblem(candidates: Candidate[] | undefined, status?: string | null): string | undefined {
  // The node continues failed workflows only for this filter, and decides for each whether it can.
  if (status === "failed") return undefined;
  const known = candidates?.length ? candidates : status ? [{ status }] : undefined;
  if (!known) return undefined;
  const held = known.filter((it) => it.status === "paused" || it.status === "suspended");
  if (held.length > 0) return held.every(requiresDecision) ? "Each run needs a decision on its own page" : undefined;
  return known.some((it) => it.status === "failed")
    ? "To continue failed workflows, filter by the status failed and act on all matching"
    : "None of these instances is paused or suspended";
}
