// The heading, breadcrumbs and actions of a screen.
import { Group, Stack, Text, Title } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import { ChevronRight } from "lucide-react";
import { Fragment, type ReactNode } from "react";
import { currentNamespace } from "../lib/paths";
import { AppLink } from "./links";

export interface PageProps {
  /** The document's title and, without `heading`, the page's heading. */
  title: string;
  heading?: ReactNode;
  /** Shown beside the heading. */
  badges?: ReactNode;
  description?: ReactNode;
  /** The pages above this one. */
  breadcrumbs?: { label: string; href?: string }[];
  actions?: ReactNode;
  children?: ReactNode;
}

export function Page({ title, heading, badges, description, breadcrumbs, actions, children }: PageProps): ReactNode {
  useDocumentTitle(`${title} · ${currentNamespace()} · Troupe`);
  return (
    <Stack gap="md">
      <Stack gap={2}>
        {breadcrumbs && (
          <Group component="nav" aria-label="Breadcrumbs" gap="0 4px" fz="sm" c="dimmed">
            {breadcrumbs.map(({ label, href }, index) => (
              <Fragment key={index}>
                {index > 0 && <ChevronRight size={13} />}
                {href ? (
                  <AppLink href={href} c="dimmed" lh="24px">
                    {label}
                  </AppLink>
                ) : (
                  label
                )}
              </Fragment>
            ))}
          </Group>
        )}
        <Group justify="space-between" align="flex-start" gap="xs">
          <Stack gap={2} miw={0} flex="1 1 280px">
            <Group gap="4px 10px" mih={32}>
              <Title order={1} lts="-0.015em" style={{ overflowWrap: "anywhere" }}>
                {heading ?? title}
              </Title>
              {badges}
            </Group>
            {description && (
              <Text component="div" c="dimmed" size="sm">
                {description}
              </Text>
            )}
          </Stack>
          {actions && <Group gap={8}>{actions}</Group>}
        </Group>
      </Stack>
      {children}
    </Stack>
  );
}
