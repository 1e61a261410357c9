// Chooses a recent period or fixed bounds, and keeps the choice in the URL.
import { Button, Divider, Popover, Stack, TextInput } from "@mantine/core";
import { CalendarClock, Check } from "lucide-react";
import { type ReactElement, useState } from "react";
import { formatTime, type TimeZone } from "../../../lib/format";
import { useUrlState } from "../../../lib/navigation";
import type { Search } from "../../../lib/paths";
import { useTimeZone } from "../../../lib/time";
import { describeBounds, parseMs, PERIODS, type TimeBounds } from "./timeRange";

function toInput(ms: number | null | undefined, zone: TimeZone): string {
  return ms == null ? "" : `${formatTime(ms, zone, "date")}T${formatTime(ms, zone, "time")}`;
}

function fromInput(text: string, zone: TimeZone): number | undefined {
  const ms = Date.parse(zone === "utc" ? `${text}Z` : text);
  return text && ms >= 0 ? ms : undefined;
}

function BoundsForm({ bounds, onApply }: { bounds: TimeBounds; onApply: (patch: Search) => void }): ReactElement {
  const [zone] = useTimeZone();
  const [since, setSince] = useState(toInput(bounds.since_ms, zone));
  const [before, setBefore] = useState(toInput(bounds.before_ms, zone));
  const [since_ms, before_ms] = [fromInput(since, zone), fromInput(before, zone)];
  const isReversed = since_ms !== undefined && before_ms !== undefined && since_ms >= before_ms;
  const suffix = zone === "utc" ? "UTC" : "local time";
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onApply({ since_ms, before_ms });
      }}
    >
      <Stack gap="xs">
        <TextInput
          type="datetime-local"
          step={1}
          label={`From (${suffix})`}
          value={since}
          onChange={(event) => setSince(event.currentTarget.value)}
        />
        <TextInput
          type="datetime-local"
          step={1}
          label={`To (${suffix})`}
          value={before}
          error={isReversed && "The end must be after the start."}
          onChange={(event) => setBefore(event.currentTarget.value)}
        />
        <Button type="submit" disabled={isReversed}>
          Apply range
        </Button>
      </Stack>
    </form>
  );
}

/** `label` names the time that is filtered, such as "Start time". */
export function TimeFilter({ label }: { label: string }): ReactElement {
  const [params, setParams] = useUrlState();
  const [zone] = useTimeZone();
  const [opened, setOpened] = useState(false);
  const period = PERIODS.find(({ value }) => value === params.last);
  const bounds = period ? {} : { since_ms: parseMs(params.since_ms), before_ms: parseMs(params.before_ms) };
  const current = period?.label ?? describeBounds(bounds, zone) ?? "Any time";
  const apply = (patch: Search): void => {
    setParams({ last: null, since_ms: null, before_ms: null, ...patch });
    setOpened(false);
  };
  return (
    <Popover opened={opened} onChange={setOpened} position="bottom-start" width={260} shadow="md" trapFocus returnFocus>
      <Popover.Target>
        <Button
          variant="default"
          fw={400}
          maw="100%"
          justify="flex-start"
          leftSection={<CalendarClock size={14} />}
          aria-label={`${label}: ${current}`}
          onClick={() => setOpened(!opened)}
        >
          {current}
        </Button>
      </Popover.Target>
      <Popover.Dropdown p="xs">
        <Stack gap={0}>
          {[{ value: "", label: "Any time" }, ...PERIODS].map((choice) => (
            <Button
              key={choice.value}
              variant="subtle"
              color="gray"
              fw={400}
              justify="space-between"
              rightSection={choice.label === current ? <Check size={14} /> : <span />}
              aria-pressed={choice.label === current}
              onClick={() => apply({ last: choice.value })}
            >
              {choice.label}
            </Button>
          ))}
        </Stack>
        <Divider my="xs" />
        <BoundsForm bounds={bounds} onApply={apply} />
      </Popover.Dropdown>
    </Popover>
  );
}
