// Selects the run whose steps, output and logs the page shows.
import { Button, Menu, ScrollArea, Text } from "@mantine/core";
import { Check, ChevronDown } from "lucide-react";
import type { ReactNode } from "react";
import { toProblem } from "../../api/errors";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { formatCount } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import type { ScopeProps } from "./model";
import type { RunsQuery } from "./queries";

/** The value of `?run=` that shows the history of all runs together. */
export const ALL_RUNS = "all";

export function RunSelector({ instance, scope, runs }: ScopeProps & { runs: RunsQuery }): ReactNode {
  const [, setParams] = useUrlState();
  const known = runs.data?.pages.flatMap((page) => page.runs) ?? [];
  const select = (run: string): void => setParams({ run: run === instance.run ? null : run, step: null });
  const mark = (run: string | undefined): ReactNode => <Check size={14} opacity={run === scope.run ? 1 : 0} />;
  const count = `${formatCount(known.length)}${runs.hasNextPage ? "+" : ""}`;
  return (
    <Menu position="bottom-start">
      <Menu.Target>
        <Button variant="default" size="compact-xs" h={24} fw={400} rightSection={<ChevronDown size={12} />}>
          <span className="mono">{scope.run?.slice(0, 8) ?? "All runs"}</span>
          {scope.run && !scope.earlier && known.length > 1 && <>&nbsp;· latest of {count}</>}
        </Button>
      </Menu.Target>
      <Menu.Dropdown maw="calc(100vw - 16px)">
        <ScrollArea.Autosize mah={360}>
          {runs.error && <Menu.Label>{toProblem(runs.error).detail}</Menu.Label>}
          {known.map(({ run, status, started_ms, first_step, last_step }) => (
            <Menu.Item
              key={run}
              leftSection={mark(run)}
              rightSection={<StatusBadge status={status} />}
              aria-current={run === scope.run}
              onClick={() => select(run)}
            >
              <span className="mono">{run.slice(0, 8)}</span>
              <Text size="xs" c="dimmed">
                <Time ms={started_ms} mode="datetime" /> · turns {formatCount(first_step)}–
                {formatCount(run === instance.run ? instance.step : last_step)}
              </Text>
            </Menu.Item>
          ))}
          {runs.hasNextPage && (
            <Menu.Item closeMenuOnClick={false} onClick={() => void runs.fetchNextPage()}>
              Load earlier runs
            </Menu.Item>
          )}
          <Menu.Item leftSection={mark(undefined)} aria-current={!scope.run} onClick={() => select(ALL_RUNS)}>
            All runs
          </Menu.Item>
        </ScrollArea.Autosize>
      </Menu.Dropdown>
    </Menu>
  );
}
