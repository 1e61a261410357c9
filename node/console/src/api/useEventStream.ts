// Follows a stream of server-sent events. It uses `fetch`, because `EventSource` cannot send a token.
import { useDocumentVisibility } from "@mantine/hooks";
import { createParser } from "eventsource-parser";
import { useEffect, useEffectEvent, useRef, useState } from "react";
import { formatSearch, type Search } from "../lib/paths";
import { authorizedFetch, type PathWith, resolvePath } from "./client";
import { ApiError, isTransient } from "./errors";

export interface StreamEvent<T> {
  id: string | undefined;
  data: T;
}

export interface StreamOptions<T> {
  path: PathWith<"get">;
  params?: Record<string, string>;
  query?: Search;
  /** The id after which to start. Read only when the path, parameters or query change, or the stream is enabled. */
  lastEventId?: string | number;
  enabled?: boolean;
  /** Receives the events that arrived together, in order. */
  onEvents: (events: StreamEvent<T>[]) => void;
}

export interface StreamState {
  status: "connecting" | "live" | "reconnecting" | "paused" | "ended" | "failed";
  error?: unknown;
}

interface Subscription<T> {
  url: () => string;
  position: { id?: string };
  signal: AbortSignal;
  onEvents: (events: StreamEvent<T>[]) => void;
  onState: (state: StreamState) => void;
}

/** Reads one connection until it closes. Returns whether the stream has ended for good. */
async function read<T>({ url, position, signal, onEvents, onState }: Subscription<T>): Promise<boolean> {
  const headers = new Headers({ Accept: "text/event-stream" });
  if (position.id !== undefined) headers.set("Last-Event-ID", position.id);
  const response = await authorizedFetch(new Request(url(), { headers, signal, cache: "no-store" }));
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  onState({ status: "live" });
  const batch: StreamEvent<T>[] = [];
  let ended = false;
  const parser = createParser({
    onEvent({ event, id, data }) {
      // An `end` with blank data marks the end of one run, in a stream that continues with the next.
      if (event === "end") ended = data.trim() !== "";
      else batch.push({ id, data: JSON.parse(data) as T });
    },
  });
  for (;;) {
    const chunk = await reader?.read();
    if (!chunk || chunk.done || signal.aborted) return false;
    parser.feed(chunk.value);
    position.id = batch.at(-1)?.id ?? position.id;
    if (batch.length > 0) onEvents(batch.splice(0));
    if (ended) return true;
  }
}

async function follow<T>(subscription: Subscription<T>): Promise<void> {
  const { signal, onState } = subscription;
  for (let failures = 0; !signal.aborted; failures++) {
    const started = Date.now();
    try {
      if (await read(subscription)) return onState({ status: "ended" });
    } catch (error) {
      if (error instanceof ApiError && !isTransient(error)) return onState({ status: "failed", error });
    }
    onState({ status: "reconnecting" });
    if (Date.now() - started > 10_000) failures = 0;
    await new Promise((resolve) => setTimeout(resolve, Math.min(250 * 2 ** failures, 5000)));
  }
}

/** Follows a stream while the tab is visible, and resumes after the last event when the connection is lost. */
export function useEventStream<T>(options: StreamOptions<T>): StreamState {
  const { path, params, query = {}, lastEventId, enabled = true } = options;
  const visible = useDocumentVisibility() === "visible";
  const [state, setState] = useState<StreamState>({ status: "connecting" });
  const position = useRef<{ id?: string }>({});
  const key = JSON.stringify([path, params, query]);
  const url = useEffectEvent(() => resolvePath(path, params) + formatSearch(query));
  const firstId = useEffectEvent(() => lastEventId?.toString());
  const onEvents = useEffectEvent(options.onEvents);

  useEffect(() => {
    position.current = { id: firstId() };
  }, [key, enabled]);

  useEffect(() => {
    if (!enabled || !visible) return;
    const controller = new AbortController();
    const { signal } = controller;
    const onState = (next: StreamState): void => {
      if (!signal.aborted) setState(next);
    };
    onState({ status: "connecting" });
    void follow<T>({
      url: () => url(),
      position: position.current,
      signal,
      onEvents: (events) => onEvents(events),
      onState,
    });
    return () => controller.abort();
  }, [key, enabled, visible]);

  return enabled && visible ? state : { status: "paused" };
}
