// The button that starts and stops a task.
import { Button, Group, Loader } from "@mantine/core";
import type { ReactNode } from "react";
import { CopyCommand } from "./CopyCommand";
import type { Task } from "./useTask";

interface Props {
  label: string;
  task: Pick<Task<unknown>, "status" | "stop">;
  command: string;
  disabled?: boolean;
  onStart: () => void;
}

/** Turns into a Stop button while the task runs. It stays one element, so that it keeps the keyboard focus. */
export function TaskButton({ label, task, command, disabled, onStart }: Props): ReactNode {
  const isRunning = task.status === "running";
  return (
    <Group gap={6} wrap="nowrap">
      <Button
        variant={isRunning ? "default" : "filled"}
        leftSection={isRunning && <Loader size={14} />}
        disabled={disabled && !isRunning}
        onClick={isRunning ? task.stop : onStart}
      >
        {isRunning ? "Stop" : label}
      </Button>
      {!disabled && <CopyCommand command={command} of={label} />}
    </Group>
  );
}
