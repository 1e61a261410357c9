// A card with an optional heading.
import { Box, Group, Paper, Text, Title } from "@mantine/core";
import type { ReactNode } from "react";

export interface SectionProps {
  title?: ReactNode;
  description?: ReactNode;
  actions?: ReactNode;
  /** Removes the padding around the content, for tables and code. */
  flush?: boolean;
  children?: ReactNode;
}

export function Section({ title, description, actions, flush, children }: SectionProps): ReactNode {
  return (
    <Paper component="section" withBorder radius="md" miw={0} style={{ overflow: "clip" }}>
      {(title || actions) && (
        <Group
          justify="space-between"
          gap="xs"
          px="md"
          py={8}
          mih={46}
          style={{ borderBottom: "1px solid var(--app-border)" }}
        >
          <Box miw={0} flex="1 1 160px">
            {title && <Title order={2}>{title}</Title>}
            {description && (
              <Text component="div" size="xs" c="dimmed">
                {description}
              </Text>
            )}
          </Box>
          {actions && <Group gap={8}>{actions}</Group>}
        </Group>
      )}
      <Box p={flush ? 0 : "md"} mod={{ flush }}>
        {children}
      </Box>
    </Paper>
  );
}
