// A list that is read in pages, newest first, and that a stream extends at the top.
import { useThrottledCallback, useThrottledValue } from "@mantine/hooks";
import {
  type InfiniteData,
  keepPreviousData,
  useInfiniteQuery,
  type UseInfiniteQueryResult,
  useQueryClient,
} from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { type StreamState, useEventStream } from "../../api/useEventStream";
import type { Search } from "../../lib/paths";
import { pathOf, type ScopeProps } from "./model";
import { instanceKey } from "./queries";

/** After this many streamed items the list starts again from its newest page, which bounds its memory. */
const STREAMED_MAX = 2000;

export interface LivePage<Item> {
  items: Item[];
  /** The cursor of the next older page. */
  next?: string;
  /** The parameters with which a stream continues after this page. */
  resume: Search;
}

export interface LiveSource<Item> extends ScopeProps {
  route: "history" | "outbox";
  /** Distinguishes lists that read the same route. */
  name: string;
  filter: Search;
  readPage: (cursor: string | undefined, signal: AbortSignal) => Promise<LivePage<Item>>;
  /** Selects the streamed items to keep. */
  keep?: (item: Item) => boolean;
}

export interface LiveList<Item> {
  query: UseInfiniteQueryResult<InfiniteData<LivePage<Item>>>;
  items: Item[];
  stream: StreamState;
  /** The number of new items that are held back. */
  held: number;
  /** Holds new items back, so that rows stay in place while they are being read. */
  setHolding: (isHolding: boolean) => void;
}

interface Streamed<Item> {
  /** The page that the items follow. Items that follow another page are obsolete. */
  after?: LivePage<Item>;
  items: Item[];
}

export function useLiveList<Item>(source: LiveSource<Item>): LiveList<Item> {
  const { instance, scope, route, name, filter, readPage, keep = () => true } = source;
  const [generation, setGeneration] = useState(0);
  const query = useInfiniteQuery({
    queryKey: ["instance", instance.name, instance.key, name, filter, generation],
    queryFn: ({ pageParam, signal }) => readPage(pageParam, signal),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
    placeholderData: keepPreviousData,
    staleTime: "static",
    gcTime: 0,
  });
  const pages = query.data?.pages;
  const first = pages?.[0];
  const [received, setReceived] = useState<Streamed<Item>>({ items: [] });
  const [hold, setHold] = useState<Streamed<Item>>();
  const streamed = useThrottledValue(received, 200);
  const isHolding = hold !== undefined && hold.after === first;
  const isFull = received.after === first && received.items.length >= STREAMED_MAX;
  if (isFull && !isHolding && !query.isPlaceholderData) {
    setGeneration(generation + 1);
    setReceived({ items: [] });
  }

  const client = useQueryClient();
  const refreshInstance = useThrottledCallback(() => {
    void client.invalidateQueries({ queryKey: instanceKey(instance.name, instance.key) }, { cancelRefetch: false });
  }, 1000);
  const stream = useEventStream<Item>({
    path: `/v1/workers/{name}/instances/{key}/${route}`,
    params: pathOf(instance),
    query: { ...filter, ...first?.resume, until: scope.run && "end" },
    enabled: !scope.earlier && first !== undefined && !query.isPlaceholderData && !isFull,
    onEvents(events) {
      const items = events.map((event) => event.data).filter(keep);
      setReceived((old) => ({
        after: first,
        items: [...items.toReversed(), ...(old.after === first ? old.items : [])],
      }));
      refreshInstance();
    },
  });

  const latest = streamed.after === first ? streamed.items : undefined;
  const shown = isHolding ? hold.items : latest;
  const items = useMemo(() => [...(shown ?? []), ...(pages ?? []).flatMap((page) => page.items)], [shown, pages]);
  return {
    query,
    items,
    stream,
    held: (latest?.length ?? 0) - (shown?.length ?? 0),
    setHolding: (wanted) => {
      if (wanted !== isHolding) setHold(wanted ? { after: first, items: latest ?? [] } : undefined);
    },
  };
}
