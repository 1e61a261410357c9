// Shows the time of a test clock, without which the relative times on the page would look wrong.
import { Group, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Clock } from "lucide-react";
import type { ReactNode } from "react";
import { testClockQuery } from "../api/clock";
import { Time } from "../components/Time";
import { useNow } from "../lib/clock";

export function TestClockNotice(): ReactNode {
  const mode = useQuery({ ...testClockQuery, enabled: false }).data;
  const now = useNow();
  if (!mode) return null;
  return (
    <Group role="timer" aria-label="Test clock" gap={6} mb="xs" c="dimmed" wrap="nowrap">
      <Clock size={14} />
      <Text size="sm">
        Test clock ({mode}): <Time ms={now} mode="datetime" />
      </Text>
    </Group>
  );
}
