// Reads past steps and states from the node.
import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { api, type Schemas } from "../../api/client";

/** Identifies an instance. */
export type InstanceName = Pick<Schemas["InstanceView"], "name" | "key">;

/** Large states add up while the time bar is dragged, so they leave the cache early. */
export const PAST_CACHE_MS = 10_000;

/** Returns the address of an instance, as `NAME/KEY`. */
export function addressOf({ name, key }: InstanceName): string {
  return `${name}/${key}`;
}

let lastRequest: Promise<unknown> = Promise.resolve();

/**
 * Sends a request after all earlier ones have ended, unless `signal` is aborted by then. A node replays one history at
 * a time, so the positions that a drag has already left must never reach it.
 */
export function inTurn<Data>(signal: AbortSignal, request: (timeout: AbortSignal) => Promise<Data>): Promise<Data> {
  const result = lastRequest.then(() => {
    signal.throwIfAborted();
    // The limit keeps a lost connection from blocking all later requests.
    return request(AbortSignal.timeout(60_000));
  });
  lastRequest = result.catch(() => undefined);
  return result;
}

/** Reads a step with the trace of its turn. */
export function fetchStep(
  { name, key }: InstanceName,
  step: number,
  signal: AbortSignal,
  query?: { show: string; command?: number },
): Promise<Schemas["StepView"]> {
  const params = { path: { name, key, when: String(step) }, query };
  return inTurn(signal, (timeout) =>
    api.GET("/v1/workers/{name}/instances/{key}/steps/{when}", { params, signal: timeout }),
  );
}

/** Returns whether a step is in the retained history. */
export function isRetained(instance: Schemas["InstanceView"], step: number): boolean {
  return step >= instance.history_first && step <= instance.step;
}

/** Returns a step. The previous one stays available while it loads. */
export function useStep(
  instance: Schemas["InstanceView"],
  step: number | undefined,
): UseQueryResult<Schemas["StepView"]> {
  return useQuery({
    queryKey: ["past", "step", addressOf(instance), step],
    queryFn: ({ signal }) => fetchStep(instance, step ?? instance.step, signal),
    enabled: step !== undefined && isRetained(instance, step),
    placeholderData: keepPreviousData,
    staleTime: Infinity,
    gcTime: PAST_CACHE_MS,
  });
}

/** Returns the states after a step. The previous ones stay available while they load. */
export function usePastStates(instance: Schemas["InstanceView"], step: number): UseQueryResult<Schemas["PastPage"]> {
  const params = { path: { name: instance.name, key: instance.key }, query: { at: String(step) } };
  return useQuery({
    queryKey: ["past", "states", addressOf(instance), step],
    queryFn: ({ signal }) =>
      inTurn(signal, (timeout) => api.GET("/v1/workers/{name}/instances/{key}/states", { params, signal: timeout })),
    enabled: isRetained(instance, step),
    placeholderData: keepPreviousData,
    staleTime: Infinity,
    gcTime: PAST_CACHE_MS,
  });
}

/** Returns the source of a program. */
export function useProgram(worker: string, hash: string): UseQueryResult<Schemas["VersionDetails"]> {
  return useQuery({
    queryKey: ["past", "program", worker, hash],
    queryFn: ({ signal }) =>
      api.GET("/v1/programs/{name}/versions/{hash}", { params: { path: { name: worker, hash } }, signal }),
    staleTime: "static",
  });
}

export interface StepSearch {
  find: "first" | "last" | "changed";
  show: string;
  from: number;
  to: number;
}

/** Searches a range of steps, resuming whenever the node reaches its time limit. Returns `null` if none matches. */
export async function searchSteps(
  { name, key }: InstanceName,
  search: StepSearch,
  signal: AbortSignal,
  onProgress?: (step: number) => void,
): Promise<number | null> {
  const query = { ...search, from: String(search.from), to: String(search.to) };
  for (;;) {
    const params = { path: { name, key }, query };
    const { step, next } = await api.GET("/v1/workers/{name}/instances/{key}/search", { params, signal });
    if (next == null) return step ?? null;
    query[search.find === "first" ? "from" : "to"] = String(next);
    onProgress?.(next);
  }
}
