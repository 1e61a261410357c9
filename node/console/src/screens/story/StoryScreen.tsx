// A story: all messages that one request caused, and the states of their recipients over time.
import { Alert, Button } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import { Waypoints } from "lucide-react";
import { type ReactNode, useMemo } from "react";
import { api, type Schemas } from "../../api/client";
import { useCan } from "../../api/permissions";
import { POLL_MS } from "../../api/queries";
import { EmptyState } from "../../components/EmptyState";
import { TraceLink } from "../../components/links";
import type { MoreRows } from "../../components/LoadMore";
import { Page } from "../../components/Page";
import { Forbidden, QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatDuration, plural } from "../../lib/format";
import { usePathParams, useUrlState } from "../../lib/navigation";
import { CopyCommand } from "../past/CopyCommand";
import { DownloadTest } from "../past/DownloadTest";
import { AmberFrame } from "../past/PastFrame";
import { Scrubber } from "../past/Scrubber";
import { Lanes } from "./Lanes";
import { MessageTree } from "./MessageTree";
import { buildStory, type Entry, type Story } from "./model";
import { MomentStates } from "./MomentStates";

const PAGE = 500;

interface Props {
  id: string;
  story: Story;
  isTruncated: boolean;
  more: MoreRows;
}

function StoryBody({ id, story, isTruncated, more }: Props): ReactNode {
  const [{ at }, setParams] = useUrlState();
  const { moments } = story;
  const index = moments.findIndex(({ message }) => message.id === at);
  const selected = moments[index];
  const moveTo = (entry: Entry | undefined): void =>
    setParams({ at: entry?.message.id }, { replace: at !== undefined && entry !== undefined });
  // A message to a service or an outbox is not a step, so it selects the last step before it.
  const select = (entry: Entry): void => moveTo(moments.findLast(({ number }) => number <= entry.number) ?? moments[0]);
  const loadMore = more.hasNextPage && (
    <Button variant="default" size="xs" onClick={() => more.fetchNextPage()}>
      Load more messages
    </Button>
  );
  return (
    <AmberFrame active={selected !== undefined} notice="Viewing the past." onLive={() => moveTo(undefined)}>
      {isTruncated && (
        <Alert color="yellow" title="This story is too long to show completely">
          Open the story of a later message to see the rest.
        </Alert>
      )}
      {at !== undefined && !selected && (
        <Alert color="yellow" title="Showing the present">
          The selected moment is not among the loaded messages.{more.hasNextPage && " Load more messages to reach it."}
        </Alert>
      )}
      {moments.length > 0 && (
        <Scrubber
          noun="Moment"
          first={1}
          last={moments.length}
          value={selected && index + 1}
          onChange={(position) => moveTo(position === undefined ? undefined : moments[position - 1])}
          caption={selected ? <Time ms={selected.message.at_ms} mode="precise" /> : "Showing current states"}
        />
      )}
      <Lanes story={story} selected={selected} onSelect={select} actions={loadMore} />
      {moments.length > 0 && <MomentStates moments={moments} selected={selected} />}
      <Section flush title="Messages" actions={<CopyCommand command={troupe("trace", id)} of="Messages" />}>
        <MessageTree tree={story.tree} opened={id} selected={selected} more={more} onSelect={select} />
      </Section>
    </AmberFrame>
  );
}

function Summary({ story: { entries, lanes }, hasMore }: { story: Story; hasMore: boolean }): ReactNode {
  const [first, last] = [entries[0], entries.at(-1)];
  if (!first || !last) return null;
  return (
    <>
      {hasMore && "The first "}
      {plural(entries.length, "message")} to {plural(lanes.length, "recipient")} in {formatDuration(last.offsetMs)},
      starting <Time ms={first.message.at_ms} mode="datetime" />
    </>
  );
}

export default function StoryScreen(): ReactNode {
  const { id } = usePathParams("id");
  const canRead = useCan("read");
  const query = useInfiniteQuery({
    queryKey: ["story", "messages", id],
    queryFn: ({ pageParam: cursor, signal }) =>
      api.GET("/v1/messages/{id}/trace", { params: { path: { id }, query: { limit: PAGE, cursor } }, signal }),
    initialPageParam: 0,
    getNextPageParam: ({ next }: Schemas["StoryView"]) => (next == null ? undefined : Number(next)),
    // A refresh reads every loaded page again.
    refetchInterval: ({ state }) => POLL_MS * (state.data?.pages.length ?? 1) ** 2,
    enabled: canRead,
  });
  const pages = query.data?.pages;
  const story = useMemo(() => buildStory(pages ?? []), [pages]);
  const root = story.tree[0]?.message;
  const notFound = (
    <EmptyState icon={Waypoints} title="Message not found" command={troupe("trace", id)}>
      The message is unknown in this namespace, or its history has been pruned.
    </EmptyState>
  );
  return (
    <Page
      title={root ? `Story of ${root.kind} to ${root.to}` : "Story"}
      breadcrumbs={[{ label: "Stories" }, { label: id }]}
      description={<Summary story={story} hasMore={query.hasNextPage} />}
      actions={
        pages && (
          <>
            <TraceLink trace={pages[0]?.trace} button />
            {story.moments.length > 0 && <DownloadTest subject={{ story: id }} />}
          </>
        )
      }
    >
      {canRead ? (
        <QueryState query={query} notFound={notFound}>
          {(data) => (
            <StoryBody id={id} story={story} isTruncated={data.pages.some((page) => page.truncated)} more={query} />
          )}
        </QueryState>
      ) : (
        <Forbidden permission="read" />
      )}
    </Page>
  );
}
