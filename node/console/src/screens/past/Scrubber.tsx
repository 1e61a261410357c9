// A slider over numbered positions in the past, with previous, next and Live buttons.
import { ActionIcon, Button, Slider, Stack, Text } from "@mantine/core";
import { useThrottledCallback } from "@mantine/hooks";
import { ChevronLeft, ChevronRight, Radio } from "lucide-react";
import { type KeyboardEvent, type ReactNode, useState } from "react";
import { formatCount } from "../../lib/format";
import classes from "./past.module.css";

/** Browsers limit how often a page may change its URL; Safari allows 100 changes in 10 seconds. */
const URL_INTERVAL_MS = 110;

interface Props {
  /** What a position is, such as `Step`. */
  noun: string;
  first: number;
  last: number;
  /** The position, or `undefined` for the present. */
  value: number | undefined;
  onChange: (value: number | undefined) => void;
  /** The line below the position, such as its time. */
  caption: ReactNode;
}

/** The thumb follows the pointer at once; `onChange` follows at a limited rate and always gets the newest position. */
export function Scrubber({ noun, first, last, value, onChange, caption }: Props): ReactNode {
  const [draft, setDraft] = useState<{ value: number | undefined }>();
  if (draft && draft.value === value) setDraft(undefined);
  const commit = useThrottledCallback(onChange, URL_INTERVAL_MS);
  const selected = draft ? draft.value : value;
  const position = selected ?? last;
  const isPast = selected !== undefined;
  const text = `${noun} ${formatCount(position)} of ${formatCount(last)}`;

  const select = (next: number | undefined): void => {
    setDraft({ value: next });
    commit(next);
  };
  const move = (next: number): void => select(Math.min(Math.max(next, first), last));
  const onPageKey = (event: KeyboardEvent): void => {
    if (event.key !== "PageUp" && event.key !== "PageDown") return;
    event.preventDefault();
    move(position + (event.key === "PageUp" ? 1 : -1) * Math.max(10, Math.round((last - first) / 100)));
  };
  const arrow = (label: string, icon: ReactNode, offset: number, isAtEnd: boolean): ReactNode => (
    // `disabled` would drop the keyboard focus at the end of the range.
    <ActionIcon
      variant="default"
      size={30}
      aria-label={`${label} ${noun.toLowerCase()}`}
      aria-disabled={isAtEnd}
      data-disabled={isAtEnd || undefined}
      onClick={() => isAtEnd || move(position + offset)}
    >
      {icon}
    </ActionIcon>
  );

  return (
    <section className={`${classes.bar} ${classes.sticky}`} data-past={isPast || undefined} aria-label="Time bar">
      <ActionIcon.Group>
        {arrow("Previous", <ChevronLeft size={16} />, -1, position <= first)}
        {arrow("Next", <ChevronRight size={16} />, 1, position >= last)}
      </ActionIcon.Group>
      <div className={classes.track} onKeyDownCapture={onPageKey} role="presentation">
        {first > 1 && (
          <Text size="xs" c="dimmed" className={classes.pruned}>
            {first > 2 ? `1–${formatCount(first - 1)}` : "1"} pruned
          </Text>
        )}
        <Slider
          flex={1}
          color={isPast ? "yellow.6" : undefined}
          min={first < last ? first : last - 1}
          max={last}
          value={Math.min(Math.max(position, first), last)}
          onChange={move}
          label={null}
          thumbLabel={noun}
          thumbValueText={isPast ? text : `${text}, live`}
          thumbSize={18}
        />
      </div>
      <Stack gap={0} justify="center" className={classes.position}>
        <Text size="sm" fw={600} lh={1.3} truncate>
          {text}
        </Text>
        <Text size="xs" c="dimmed" truncate>
          {caption}
        </Text>
      </Stack>
      <LiveButton isLive={!isPast} onClick={() => select(undefined)} />
    </section>
  );
}

/** Returns to the present, and shows whether the page is there. */
export function LiveButton({ isLive, onClick }: { isLive: boolean; onClick: () => void }): ReactNode {
  return (
    <Button
      ml="auto"
      variant={isLive ? "light" : "default"}
      color="green"
      leftSection={<Radio size={14} />}
      aria-pressed={isLive}
      onClick={onClick}
    >
      Live
    </Button>
  );
}
