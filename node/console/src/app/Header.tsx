// The search box, the display settings and the client's identity.
import { ActionIcon, Button, Kbd, Menu, Text, UnstyledButton, useMantineColorScheme } from "@mantine/core";
import { useHotkeys } from "@mantine/hooks";
import { Check, Globe, LogOut, MenuIcon, Monitor, Moon, Search, Sun, UserRound } from "lucide-react";
import { type ReactNode, useRef, useState } from "react";
import { flushSync } from "react-dom";
import { usePermissions } from "../api/permissions";
import { useTimeZone } from "../lib/time";
import { storedSession, storedToken, storeToken } from "../lib/token";
import { SearchDialog } from "./SearchDialog";
import classes from "./Shell.module.css";

const THEMES = {
  light: { label: "Light", icon: Sun },
  dark: { label: "Dark", icon: Moon },
  auto: { label: "System", icon: Monitor },
} as const;

function SearchBox(): ReactNode {
  const [opened, setOpened] = useState(false);
  const opener = useRef<Element>(null);
  const open = (): void => {
    if (!opened) opener.current = document.activeElement;
    setOpened(true);
  };
  const close = (): void => {
    setOpened(false);
    if (opener.current instanceof HTMLElement) opener.current.focus({ preventScroll: true });
  };
  useHotkeys([["mod+K", () => flushSync(open)]], [], true);
  return (
    <>
      <UnstyledButton className={classes.search} aria-keyshortcuts="Control+K Meta+K" onClick={open}>
        <Search size={14} />
        <Text span size="sm" truncate flex={1}>
          Search instances and messages
        </Text>
        <Kbd size="xs" visibleFrom="sm" aria-hidden>
          {navigator.userAgent.includes("Mac") ? "⌘ K" : "Ctrl K"}
        </Kbd>
      </UnstyledButton>
      {opened && <SearchDialog onClose={close} />}
    </>
  );
}

function ThemeMenu(): ReactNode {
  const { colorScheme, setColorScheme } = useMantineColorScheme();
  const Current = THEMES[colorScheme].icon;
  return (
    <Menu position="bottom-end" width={150} withinPortal={false}>
      <Menu.Target>
        <ActionIcon variant="subtle" color="gray" size={32} aria-label="Theme">
          <Current size={16} />
        </ActionIcon>
      </Menu.Target>
      <Menu.Dropdown>
        {(["light", "dark", "auto"] as const).map((scheme) => {
          const { label, icon: Icon } = THEMES[scheme];
          return (
            <Menu.Item
              key={scheme}
              leftSection={<Icon size={14} />}
              rightSection={scheme === colorScheme && <Check size={14} />}
              aria-current={scheme === colorScheme}
              onClick={() => setColorScheme(scheme)}
            >
              {label}
            </Menu.Item>
          );
        })}
      </Menu.Dropdown>
    </Menu>
  );
}

/** Forgets the token, and ends the session at its provider. Leaving the page drops everything that was read. */
function signOut(): void {
  const url = storedSession()?.signOutUrl;
  storeToken(null);
  if (url) location.replace(url);
  else location.reload();
}

function IdentityMenu(): ReactNode {
  const { name, subject, may } = usePermissions().identity;
  return (
    <Menu position="bottom-end" width={260} withinPortal={false}>
      <Menu.Target>
        <Button variant="subtle" color="gray" px={8} aria-label={`Account: ${name ?? "Open access"}`} flex="none">
          <UserRound size={16} />
          <Text span inherit truncate maw={160} ml={6} visibleFrom="sm">
            {name ?? "Open access"}
          </Text>
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        <Menu.Item component="div" closeMenuOnClick={false} style={{ cursor: "default", overflowWrap: "anywhere" }}>
          <Text size="sm" fw={600}>
            {name ? `Signed in as ${name}` : "This node requires no token"}
          </Text>
          {subject && (
            <Text size="xs" c="dimmed">
              Subject: {subject}
            </Text>
          )}
          <Text size="xs" c="dimmed">
            {name ? `Permissions: ${may.join(", ") || "none"}` : "Every client has all permissions."}
          </Text>
        </Menu.Item>
        {storedToken() !== null && (
          <Menu.Item leftSection={<LogOut size={14} />} onClick={signOut}>
            Sign out
          </Menu.Item>
        )}
      </Menu.Dropdown>
    </Menu>
  );
}

export function Header({ onMenu }: { onMenu: () => void }): ReactNode {
  const [zone, setZone] = useTimeZone();
  const zoneName = zone === "utc" ? "UTC" : "Local";
  return (
    <header className={classes.header}>
      <ActionIcon variant="subtle" color="gray" size={32} hiddenFrom="md" aria-label="Menu" onClick={onMenu}>
        <MenuIcon size={18} />
      </ActionIcon>
      <SearchBox />
      <Button
        variant="subtle"
        color="gray"
        px={8}
        flex="none"
        leftSection={<Globe size={15} />}
        aria-label={`Time zone: ${zoneName}`}
        title={zone === "utc" ? "Switch to local time" : "Switch to UTC"}
        onClick={() => setZone(zone === "utc" ? "local" : "utc")}
      >
        {zoneName}
      </Button>
      <ThemeMenu />
      <IdentityMenu />
    </header>
  );
}
