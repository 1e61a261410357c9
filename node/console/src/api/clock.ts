// Reads the node's clocks.
import { queryOptions } from "@tanstack/react-query";
import { setSystemClock, setTestClock } from "../lib/clock";
import { api } from "./client";
import { isStatus } from "./errors";

/** Takes the time of the node's machine from a response that has just arrived. */
export function readSystemClock(response: Response, sentMs: number): void {
  const ms = Date.parse(response.headers.get("Date") ?? "");
  if (!Number.isNaN(ms)) setSystemClock({ ms, sentMs, receivedMs: Date.now() });
}

/** Follows the test clock. The result is its mode, or `null` if the node has none. */
export const testClockQuery = queryOptions({
  queryKey: ["shared", "test-clock"],
  queryFn: async ({ signal }): Promise<string | null> => {
    const sentMs = Date.now();
    try {
      const { now_ms, mode } = await api.GET("/v1/dev/clock", { signal });
      setTestClock({ ms: now_ms, sentMs, receivedMs: Date.now(), isManual: mode === "manual" });
      return mode;
    } catch (error) {
      if (!isStatus(error, 404)) throw error;
      setTestClock(undefined);
      return null;
    }
  },
  // A node can gain a test clock only by restarting.
  refetchInterval: ({ state }) => (state.data === null ? 60_000 : 1000),
});
