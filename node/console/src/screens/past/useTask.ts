// Runs a long read on request, with progress and a way to stop it.
import { useCallback, useEffect, useRef, useState } from "react";

interface TaskState<Data> {
  status: "idle" | "running" | "stopped" | "done" | "failed";
  /** The result, or the latest partial result. */
  data?: Data;
  error?: unknown;
}

type Work<Data> = (signal: AbortSignal, report: (partial: Data) => void) => Promise<Data>;

export interface Task<Data> extends TaskState<Data> {
  /** Starts the work, and stops any that is running. */
  start: (work: Work<Data>) => void;
  stop: () => void;
}

/** Returns a task that also stops when its component unmounts. */
export function useTask<Data>(): Task<Data> {
  const [state, setState] = useState<TaskState<Data>>({ status: "idle" });
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);

  const start = useCallback((work: Work<Data>) => {
    running.current?.abort();
    running.current = new AbortController();
    const { signal } = running.current;
    const update = (patch: Partial<TaskState<Data>>): void => {
      if (!signal.aborted) setState((current) => ({ ...current, ...patch }));
    };
    setState({ status: "running" });
    work(signal, (data) => update({ data })).then(
      (data) => update({ status: "done", data }),
      (error: unknown) => update({ status: "failed", error }),
    );
  }, []);

  const stop = useCallback(() => {
    running.current?.abort();
    setState((current) => (current.status === "running" ? { ...current, status: "stopped" } : current));
  }, []);

  return { ...state, start, stop };
}
