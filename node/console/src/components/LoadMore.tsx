// The end of a list that has further pages.
import { Button, Group, Loader, Text } from "@mantine/core";
import { type ReactNode, useEffect, useRef, useState } from "react";

/** The part of an infinite query that loads further rows. */
export interface MoreRows {
  hasNextPage: boolean;
  isFetching: boolean;
  isError: boolean;
  fetchNextPage: () => unknown;
}

/** After this many pages without a new row, the user decides whether the search continues. */
const MAX_EMPTY_PAGES = 20;

/** Loads the next page while the end of the list is in view. Filtered pages may be empty. */
export function LoadMore({ more, count, isNearEnd }: { more: MoreRows; count: number; isNearEnd: boolean }): ReactNode {
  const { isFetching, isError, fetchNextPage } = more;
  const [attempts, setAttempts] = useState({ count, pages: 0 });
  const pages = attempts.count === count ? attempts.pages : 0;
  const isStopped = isError || pages >= MAX_EMPTY_PAGES;
  const isLoading = useRef(false);
  useEffect(() => {
    if (!isNearEnd || isFetching || isStopped || isLoading.current) return;
    isLoading.current = true;
    void Promise.resolve(fetchNextPage()).finally(() => {
      isLoading.current = false;
      setAttempts({ count, pages: pages + 1 });
    });
  }, [isNearEnd, isFetching, isStopped, fetchNextPage, count, pages, attempts]);
  const resume = (): void => {
    setAttempts({ count, pages: 0 });
    if (isError) fetchNextPage();
  };
  return (
    <Group justify="center" gap="xs" p="sm" pos="sticky" left={0}>
      {!isStopped && <Loader size="xs" />}
      <Text size="sm" c="dimmed">
        {isStopped ? "There may be more results." : "Loading more…"}
      </Text>
      {isStopped && (
        <Button variant="default" size="xs" onClick={resume}>
          Keep searching
        </Button>
      )}
    </Group>
  );
}
