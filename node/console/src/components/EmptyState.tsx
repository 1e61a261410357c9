// Explains why there is nothing to show, and what to do next.
import { Stack, Text, ThemeIcon } from "@mantine/core";
import { Inbox, type LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { CommandLine } from "./CommandLine";

export interface EmptyStateProps {
  title: string;
  icon?: LucideIcon;
  command?: string;
  action?: ReactNode;
  children?: ReactNode;
}

export function EmptyState({ title, icon: Icon = Inbox, command, action, children }: EmptyStateProps): ReactNode {
  return (
    <Stack align="center" gap="sm" py="xl" px="md" ta="center" maw={640} mx="auto" style={{ overflowWrap: "anywhere" }}>
      <ThemeIcon variant="light" color="gray" size={40} radius="xl">
        <Icon size={20} />
      </ThemeIcon>
      <div>
        <Text fw={600}>{title}</Text>
        {children && (
          <Text component="div" size="sm" c="dimmed" mt={2}>
            {children}
          </Text>
        )}
      </div>
      {command && <CommandLine command={command} />}
      {action}
    </Stack>
  );
}
