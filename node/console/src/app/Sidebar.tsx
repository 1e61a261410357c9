// The namespace selector, the screens and the node's version.
import { Anchor, Button, Group, Menu, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useLocation } from "@tanstack/react-router";
import { Check, ChevronsUpDown } from "lucide-react";
import { Fragment, type ReactNode } from "react";
import { usePermissions } from "../api/permissions";
import { namespacesQuery, useInfo } from "../api/queries";
import { RouterLink } from "../components/links";
import { BASE, currentNamespace, namespaceRoot } from "../lib/paths";
import logo from "./logo.svg";
import { permittedScreens } from "./navigation";
import classes from "./Shell.module.css";

/** Returns the first segment after the namespace, which names the screen. */
function sectionOf(path: string): string {
  const section = /\/ns\/[^/]+\/([^/]+)/.exec(path)?.[1] ?? "";
  return section === "stories" ? "instances" : section;
}

function NamespaceMenu(): ReactNode {
  const current = currentNamespace();
  const namespaces = new Set([current, ...(useQuery(namespacesQuery).data ?? [])]);
  return (
    <Menu width="target" withinPortal={false}>
      <Menu.Target>
        <Button variant="default" h={46} fullWidth justify="space-between" rightSection={<ChevronsUpDown size={14} />}>
          <Stack component="span" gap={0} ta="left" miw={0}>
            <Text span size="xs" c="dimmed">
              Namespace
            </Text>
            <Text span size="sm" fw={600} truncate>
              {current}
            </Text>
          </Stack>
        </Button>
      </Menu.Target>
      <Menu.Dropdown mah={360} style={{ overflowY: "auto", overflowWrap: "anywhere" }}>
        {[...namespaces].toSorted().map((namespace) => (
          // A plain link, because the page load discards the queries of the previous namespace.
          <Menu.Item
            key={namespace}
            component="a"
            href={namespaceRoot(namespace)}
            rightSection={namespace === current && <Check size={14} />}
          >
            {namespace}
          </Menu.Item>
        ))}
      </Menu.Dropdown>
    </Menu>
  );
}

/** With `onNavigate`, the sidebar is shown in a drawer, which has its own heading. */
export function Sidebar({ onNavigate }: { onNavigate?: () => void }): ReactNode {
  const screens = permittedScreens(usePermissions());
  const section = useLocation({ select: ({ pathname }) => sectionOf(pathname) });
  const info = useInfo().data;
  return (
    <Stack gap={0} mih="100%">
      {!onNavigate && (
        <Group gap={10} h={56} px={6}>
          <img src={logo} alt="" width={24} height={24} />
          <Text fw={650} size="lg" lts="-0.01em">
            Troupe
          </Text>
        </Group>
      )}
      <NamespaceMenu />
      <Stack component="nav" aria-label="Screens" gap={2} flex={1}>
        {screens.map(({ label, href, icon: Icon, group }, index) => (
          <Fragment key={label}>
            {group !== screens[index - 1]?.group && (
              <Text size="xs" c="dimmed" fw={500} px={10} mt="md" mb={2}>
                {group}
              </Text>
            )}
            <RouterLink
              href={href}
              className={classes.item}
              aria-current={sectionOf(href) === section ? "page" : undefined}
              onClick={onNavigate}
            >
              <Icon size={16} />
              {label}
            </RouterLink>
          </Fragment>
        ))}
      </Stack>
      <Stack gap={2} px={10} pt="md">
        {info && (
          <Text size="xs" c="dimmed" style={{ overflowWrap: "anywhere" }}>
            Node {info.node} · {info.cluster}
          </Text>
        )}
        <Group gap={4} fz="xs" c="dimmed">
          {info && <span>Troupe {info.version} ·</span>}
          <Anchor href={`${BASE}/licenses.txt`} target="_blank" inherit c="dimmed" underline="always">
            Licences
          </Anchor>
        </Group>
      </Stack>
    </Stack>
  );
}
