// Runs a change, reports its outcome and refreshes the screen.
import { notifications } from "@mantine/notifications";
import { useMutation, type UseMutationResult, useQueryClient } from "@tanstack/react-query";
import { toProblem } from "./errors";

export interface ActionOptions<Data, Input> {
  /** The notification to show on success. */
  success?: string | ((data: Data, input: Input) => string);
  onSuccess?: (data: Data, input: Input) => void;
  /** Set if the caller shows the error itself. */
  inlineError?: boolean;
}

/** Shows an error as a notification. */
export function notifyError(error: unknown): void {
  const { code, title, detail, hint } = toProblem(error);
  notifications.show({
    color: "red",
    title: code ? `${code}: ${title}` : title,
    message: hint ? `${detail} — ${hint}` : detail,
    autoClose: 12_000,
  });
}

/** Shows a short confirmation. */
export function notifySuccess(message: string): void {
  notifications.show({ color: "green", message, role: "status" });
}

/** Returns a mutation that notifies the user and then refetches the active queries. */
export function useAction<Data, Input = void>(
  run: (input: Input) => Promise<Data>,
  { success, onSuccess, inlineError }: ActionOptions<Data, Input> = {},
): UseMutationResult<Data, Error, Input> {
  const client = useQueryClient();
  return useMutation<Data, Error, Input>({
    mutationFn: (input) => run(input),
    onSuccess(data, input) {
      if (success) notifySuccess(typeof success === "string" ? success : success(data, input));
      onSuccess?.(data, input);
    },
    onError: inlineError ? undefined : notifyError,
    // A failed request may have been applied too. Queries with `staleTime: "static"` are not refetched.
    onSettled: () => void client.invalidateQueries(),
  });
}
