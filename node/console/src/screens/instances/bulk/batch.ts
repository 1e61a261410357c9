// The effects of a batch, its command line, and the requests that follow and apply it.
import { useQuery, type UseMutationResult, type UseQueryResult } from "@tanstack/react-query";
import { api, type Schemas } from "../../../api/client";
import { POLL_MS } from "../../../api/queries";
import { useAction } from "../../../api/useAction";
import { option, troupe } from "../../../lib/command";
import { plural } from "../../../lib/format";
import { useGo } from "../../../lib/navigation";
import { paths } from "../../../lib/paths";
import { filterOptions } from "../filters/filter";
import { ACTIONS, type BatchAction } from "./actions";

export type Batch = Schemas["BatchView"];
export type BatchTarget = Pick<Schemas["StartBatch"], "filter" | "instances">;

const PROGRESS_MS = 500;

export const EFFECTS: Record<BatchAction, string> = {
  pause: "Each instance stops processing. Its messages queue until you resume it.",
  resume:
    "Each paused or suspended instance processes the inputs that it holds. A suspended run first migrates to the deployed script. With the status filter failed, each workflow that can continue repeats its refused request.",
  retry: "Each call or step that waits for a retry is tried now, with the same idempotency key.",
  dismiss:
    "The failed methods or handlers of each instance, and its unresolved side effects, leave the list of failures. Its history still shows them.",
  restart:
    "Each instance starts a new run at the top of the deployed script, with its state and mailbox. Open calls are abandoned, and undos do not run.",
  cancel:
    "Each run undoes the completed steps of its sagas and then ends. Messages in its mailbox become dead letters.",
  kill: "Each run ends immediately. Open calls are abandoned and undos do not run, so side effects may need manual cleanup. An actor loses its fields and schedules.",
  erase:
    "Each instance that has ended is removed permanently, with its history, output, replies and dead letters. Running instances are not erased, nor those whose children or recipients have their data.",
};

/** Returns the command that applies an action to a target. */
export function batchCommand(action: BatchAction, { filter, instances }: BatchTarget): string {
  if (!filter) return troupe("batch", action, instances ?? []);
  return troupe("batch", action, option("--worker", filter.worker), filterOptions(filter));
}

/** Returns a batch, and polls it unless it has completed. */
export function useBatch(id: string): UseQueryResult<Batch> {
  return useQuery({
    queryKey: ["batches", id],
    queryFn: ({ signal }) => api.GET("/v1/batches/{job}", { params: { path: { job: id } }, signal }),
    refetchInterval: ({ state }) =>
      state.data?.status !== "completed" && (state.data?.status === "running" ? PROGRESS_MS : POLL_MS),
  });
}

/** Stops a batch. What it has done remains. */
export function cancelBatch(id: string): Promise<Batch> {
  return api.DELETE("/v1/batches/{job}", { params: { path: { job: id } } });
}

/** Returns a mutation that acts on exactly the instances of a dry run, and opens the new batch. */
export function useApplyDryRun(): UseMutationResult<Batch, Error, Batch> {
  const go = useGo();
  return useAction(({ action, id }: Batch) => api.POST("/v1/batches", { body: { action, selection: id } }), {
    inlineError: true,
    onSuccess: ({ id }) => go(paths.batch(id)),
  });
}

/** Describes a batch, as in "Pause 12 instances". The count is 0 until the selection is complete. */
export function batchTitle({ action, selected, status, dry_run }: Batch): string {
  const instances = selected > 0 || status === "completed" ? plural(selected, "instance") : "instances";
  return `${ACTIONS[action].label} ${instances}${dry_run ? " (dry run)" : ""}`;
}
