// The steps of an instance as a live list, newest first.
import { api } from "../../api/client";
import { pathOf, type ScopeProps, type Step } from "./model";
import { type LiveList, useLiveList } from "./useLiveList";

export interface StepFilter {
  /** Distinguishes lists with different `keep` functions. */
  name: string;
  /** The kinds of input, separated by commas. */
  input?: string;
  keep?: (step: Step) => boolean;
  pageSize: number;
}

export function useSteps({ instance, scope }: ScopeProps, { name, input, keep, pageSize }: StepFilter): LiveList<Step> {
  const filter = { run: scope.run, input };
  return useLiveList<Step>({
    instance,
    route: "history",
    name,
    filter,
    keep,
    scope,
    async readPage(cursor, signal) {
      const from = cursor === undefined ? scope.earlier?.last_step : Number(cursor);
      const { events, next } = await api.GET("/v1/workers/{name}/instances/{key}/history", {
        params: { path: pathOf(instance), query: { ...filter, order: "newest", limit: pageSize, cursor: from } },
        signal,
      });
      // Without this test, the search would continue through the steps of all earlier runs.
      const hasRunStart = scope.run !== undefined && ["start", "restart"].includes(events.at(-1)?.input ?? "");
      return {
        items: keep ? events.filter(keep) : events,
        next: (!hasRunStart && next) || undefined,
        resume: { cursor: Math.max(instance.step, events[0]?.step ?? 0) + 1 },
      };
    },
  });
}
