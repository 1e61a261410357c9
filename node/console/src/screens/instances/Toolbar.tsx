// The bar above a table: a summary on the left, actions on the right.
import { Group } from "@mantine/core";
import type { ReactElement, ReactNode } from "react";

/** Its height does not depend on its content, so announcements do not move the rows below. */
export function Toolbar({ children, actions }: { children: ReactNode; actions?: ReactNode }): ReactElement {
  return (
    <Group justify="space-between" gap="xs" px="md" py={8} style={{ borderBottom: "1px solid var(--app-border)" }}>
      <Group gap="sm" mih={32} flex="1 1 260px">
        {children}
      </Group>
      <Group gap="xs">{actions}</Group>
    </Group>
  );
}
