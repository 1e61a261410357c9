// The requests and actions for dead letters.
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { RotateCw, Trash2 } from "lucide-react";
import { api, type QueryOf, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { useAction } from "../../api/useAction";
import type { Action } from "../../components/action";
import { troupe } from "../../lib/command";

export type Letter = Schemas["DeadLetterView"];
export type LetterFilter = QueryOf<"/v1/dead-letters/counts">;
export type LetterAction = "retry" | "discard";

export const LETTER_ACTIONS = {
  retry: { label: "Retry", done: "Retried", icon: RotateCw },
  discard: { label: "Discard", done: "Discarded", icon: Trash2 },
};

const MAY_REPEAT = "The service may have performed this request, and may not recognize it. Check there first.";

/** Returns `SHARD/NUMBER`, which identifies a dead letter. */
export function letterId({ shard, number }: Letter): string {
  return `${shard}/${number}`;
}

/** Returns the number of matching dead letters, by worker and error code. */
export function useLetterCounts(filter: LetterFilter): UseQueryResult<Schemas["DeadLetterCounts"]> {
  return useQuery({
    queryKey: ["dead-letters", "counts", filter],
    queryFn: ({ signal }) => api.GET("/v1/dead-letters/counts", { params: { query: filter }, signal }),
    refetchInterval: POLL_MS,
  });
}

/** Returns the actions that retry and discard one dead letter. `onDone` runs after either has succeeded. */
export function useLetterActions(
  letter: Letter,
  onDone?: (action: LetterAction) => void,
): Record<LetterAction, Action> {
  const id = letterId(letter);
  const init = { params: { path: { shard: letter.shard, number: letter.number } } };
  const retry = useAction(() => api.POST("/v1/dead-letters/{shard}/{number}/retry", init), {
    success: `Resent the message to ${letter.to}`,
    onSuccess: () => onDone?.("retry"),
  });
  const discard = useAction(() => api.DELETE("/v1/dead-letters/{shard}/{number}", init), {
    success: `Discarded dead letter ${id}`,
    onSuccess: () => onDone?.("discard"),
    inlineError: true,
  });
  const common = (action: LetterAction): Omit<Action, "onAction"> => ({
    label: LETTER_ACTIONS[action].label,
    icon: LETTER_ACTIONS[action].icon,
    permission: "operate",
    command: troupe("dead-letters", action, id),
  });
  return {
    retry: {
      ...common("retry"),
      onAction: () => retry.mutateAsync(),
      confirm: letter.may_repeat ? { title: `Retry dead letter ${id}?`, body: MAY_REPEAT } : undefined,
    },
    discard: {
      ...common("discard"),
      danger: true,
      onAction: () => discard.mutateAsync(),
      confirm: { title: `Discard dead letter ${id}?`, body: `The message to ${letter.to} is deleted permanently.` },
    },
  };
}
