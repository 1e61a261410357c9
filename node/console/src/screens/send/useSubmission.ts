// Submits the Send form, with one idempotency key for each submission.
import { useRef } from "react";
import { ApiError, isTransient, localError } from "../../api/errors";
import { useAction } from "../../api/useAction";
import { newIdempotencyKey } from "../../lib/browser";
import { bodyOf, type Draft, type Receipt, submit } from "./request";

export interface Submission {
  send: (draft: Draft) => void;
  /** Stops waiting for the response. */
  stop: () => void;
  isPending: boolean;
  receipt: Receipt | undefined;
  error: Error | null;
  /** Returns whether sending `draft` would repeat a request that may have been applied. */
  isRetry: (draft: Draft) => boolean;
}

/** Returns what makes two submissions the same request. The wait mode may change between attempts. */
function identity(draft: Draft): string {
  return JSON.stringify([draft.worker, draft.key, draft.mode === "start", bodyOf(draft)]);
}

const mayBeApplied = (error: unknown): boolean =>
  isTransient(error) || (error instanceof ApiError && error.status >= 500);

export function useSubmission(): Submission {
  /** The keys of the requests that have no definite response yet. */
  const unanswered = useRef(new Map<string, string>());
  const controller = useRef<AbortController>(undefined);
  const action = useAction(
    async (draft: Draft) => {
      const request = identity(draft);
      const key = unanswered.current.get(request) ?? newIdempotencyKey();
      unanswered.current.set(request, key);
      const { signal } = (controller.current = new AbortController());
      try {
        const receipt = await submit(draft, key, signal);
        unanswered.current.delete(request);
        return receipt;
      } catch (error) {
        if (signal.aborted) throw localError(0, "Stopped waiting", "The node may have accepted the request.");
        if (!mayBeApplied(error)) unanswered.current.delete(request);
        throw error;
      }
    },
    { inlineError: true },
  );
  const { data, error, isPending, variables } = action;
  return {
    send: action.mutate,
    stop: () => controller.current?.abort(),
    isPending,
    receipt: data,
    error,
    isRetry: (draft) => mayBeApplied(error) && variables !== undefined && identity(variables) === identity(draft),
  };
}
