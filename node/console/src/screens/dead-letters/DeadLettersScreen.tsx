// The Dead letters screen: messages that could not be delivered or processed.
import { Text } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import { MailCheck, SearchX } from "lucide-react";
import { type ReactElement, useMemo } from "react";
import { api } from "../../api/client";
import { useCan } from "../../api/permissions";
import { POLL_MS } from "../../api/queries";
import { ActionMenu } from "../../components/ActionMenu";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { JsonPreview } from "../../components/JsonView";
import { AppLink, InstanceLink } from "../../components/links";
import { Page } from "../../components/Page";
import { Forbidden, QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { useClock } from "../../lib/clock";
import { troupe } from "../../lib/command";
import { plural } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { ErrorLine } from "../instances/ErrorLine";
import { ClearFilters } from "../instances/filters/controls";
import { timeBounds } from "../instances/filters/timeRange";
import { Toolbar } from "../instances/Toolbar";
import { BulkAction } from "./BulkAction";
import { LETTER_PARAMS, LetterFilters } from "./LetterFilters";
import { type Letter, type LetterFilter, letterId, useLetterActions, useLetterCounts } from "./letters";

const PAGE = 200;

function RowActions({ letter }: { letter: Letter }): ReactElement {
  const { retry, discard } = useLetterActions(letter);
  return <ActionMenu compact label={`Actions for dead letter ${letterId(letter)}`} actions={[retry, discard]} />;
}

const hrefOf = (letter: Letter): string => paths.deadLetter(letter.shard, letter.number);

const COLUMNS: Column<Letter>[] = [
  { id: "letter", header: "Letter", width: 80, cell: (row) => <AppLink href={hrefOf(row)}>{letterId(row)}</AppLink> },
  { id: "to", header: "Recipient", grow: 2, minWidth: 100, cell: (row) => <InstanceLink address={row.to} /> },
  { id: "error", header: "Error", grow: 5, minWidth: 120, cell: (row) => <ErrorLine error={row.cause} /> },
  { id: "message", header: "Message", grow: 3, hideBelow: "md", cell: (row) => <JsonPreview value={row.message} /> },
  { id: "from", header: "Sender", width: 110, hideBelow: "xl", cell: (row) => row.from ?? "client" },
  { id: "time", header: "Time", width: 104, hideBelow: "sm", cell: (row) => <Time ms={row.at_ms} /> },
  {
    id: "actions",
    header: "Actions",
    width: 76,
    hideBelow: "sm",
    align: "right",
    cell: (row) => <RowActions letter={row} />,
  },
];

function NoLetters({ filter }: { filter: LetterFilter }): ReactElement {
  return Object.values(filter).some((value) => value !== undefined) ? (
    <EmptyState title="No dead letters match" icon={SearchX} action={<ClearFilters names={LETTER_PARAMS} />} />
  ) : (
    <EmptyState title="No dead letters" icon={MailCheck} command={troupe("dead-letters", "list")}>
      A message appears here if it cannot be delivered, or if a script throws an error while processing it.
    </EmptyState>
  );
}

function LetterList({ filter }: { filter: LetterFilter }): ReactElement {
  const counts = useLetterCounts(filter).data;
  const query = useInfiniteQuery({
    queryKey: ["dead-letters", "list", filter],
    queryFn: ({ pageParam, signal }) =>
      api.GET("/v1/dead-letters", { params: { query: { ...filter, after: pageParam, limit: PAGE } }, signal }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
    refetchInterval: ({ state }) => POLL_MS * (state.data?.pages.length ?? 1),
  });
  const pages = query.data?.pages;
  // The node lists by shard. Sorting a list that is still growing would move its rows.
  const isSorted = !pages?.[0]?.next;
  const rows = useMemo(() => {
    const letters = pages?.flatMap((page) => page.dead_letters) ?? [];
    return isSorted ? letters.toSorted((one, other) => other.at_ms - one.at_ms) : letters;
  }, [pages, isSorted]);
  const newestMs = rows.length > 0 ? rows.reduce((most, row) => Math.max(most, row.at_ms), 0) : undefined;
  const total = query.hasNextPage ? Math.max(counts?.letters ?? 0, rows.length) : rows.length;
  return (
    <QueryState query={query} rows={6}>
      {() => (
        <Section flush>
          <Toolbar
            actions={
              <>
                <BulkAction action="retry" filter={filter} newestMs={newestMs} />
                <BulkAction action="discard" filter={filter} newestMs={newestMs} />
              </>
            }
          >
            <Text size="sm" c="dimmed" role="status">
              {query.hasNextPage && counts?.is_more !== false && "At least "}
              {plural(total, "dead letter")}
              {total > 1 && (isSorted ? ", newest first" : ", ordered by shard")}
            </Text>
          </Toolbar>
          <DataTable
            label="Dead letters"
            rows={rows}
            columns={COLUMNS}
            rowId={letterId}
            rowHref={hrefOf}
            more={query}
            maxHeight="max(360px, 100dvh - 274px)"
            empty={<NoLetters filter={filter} />}
          />
        </Section>
      )}
    </QueryState>
  );
}

export default function DeadLettersScreen(): ReactElement {
  const [params] = useUrlState();
  const clock = useClock();
  // A recent period moves only when the clock jumps. Otherwise the filter would change on every render.
  const { since_ms, before_ms } = useMemo(() => timeBounds(params, clock(Date.now())), [params, clock]);
  const filter = {
    to: params.to || undefined,
    code: params.code || undefined,
    since_ms: since_ms ?? undefined,
    before_ms: before_ms ?? undefined,
  };
  return (
    <Page
      title="Dead letters"
      description="Messages that could not be delivered or processed. Fix the cause, then retry them."
    >
      {useCan("read") ? (
        <>
          <LetterFilters filter={filter} />
          <LetterList filter={filter} />
        </>
      ) : (
        <Forbidden permission="read" />
      )}
    </Page>
  );
}
