// The dialog behind the search box: a combobox whose options are links.
import { Box, Combobox, Group, Loader, Modal, Text, TextInput, useCombobox } from "@mantine/core";
import { Search } from "lucide-react";
import { type ReactNode, useEffect, useState } from "react";
import { ErrorAlert } from "../components/ErrorAlert";
import { StatusBadge } from "../components/StatusBadge";
import { useGo } from "../lib/navigation";
import { useSearchResults } from "./useSearchResults";

function Results({ onClose }: { onClose: () => void }): ReactNode {
  const [text, setText] = useState("");
  const { results, loading, error } = useSearchResults(text.trim());
  const combobox = useCombobox({ opened: true });
  const go = useGo();
  const { selectFirstOption } = combobox;
  const hrefs = results.map((result) => result.href).join(" ");
  useEffect(() => void selectFirstOption(), [selectFirstOption, hrefs]);
  const open = (href: string): void => {
    onClose();
    go(href);
  };
  return (
    <Combobox store={combobox} onOptionSubmit={open}>
      <Combobox.EventsTarget withExpandedAttribute>
        <TextInput
          aria-label="Search"
          placeholder="Order/17, a key, a message id or label=value"
          size="lg"
          variant="unstyled"
          autoFocus
          data-autofocus
          leftSection={<Search size={18} />}
          rightSection={loading && <Loader size="xs" />}
          value={text}
          onChange={(event) => setText(event.currentTarget.value)}
          styles={{ input: { outline: "none" }, root: { borderBottom: "1px solid var(--app-border)" } }}
        />
      </Combobox.EventsTarget>
      <Combobox.Options aria-label="Results" aria-busy={loading} p={6}>
        {results.map(({ label, href, icon: Icon, kind, isStatus }) => (
          <Combobox.Option key={href} value={href} className="search-result">
            <Group gap="sm" wrap="nowrap" h={24}>
              <Icon size={16} />
              <Text truncate flex={1}>
                {label}
              </Text>
              {isStatus ? (
                <StatusBadge status={kind} />
              ) : (
                <Text size="xs" c="dimmed">
                  {kind}
                </Text>
              )}
            </Group>
          </Combobox.Option>
        ))}
      </Combobox.Options>
      {error != null && (
        <Box p={6}>
          <ErrorAlert error={error} />
        </Box>
      )}
      <Text size="xs" c="dimmed" px="md" py={8} style={{ borderTop: "1px solid var(--app-border)" }}>
        Arrow keys to choose · Enter to open · Esc to close
      </Text>
    </Combobox>
  );
}

/** Mount it to open it: a transition would lose the first keys that are typed after Ctrl-K. */
export function SearchDialog({ onClose }: { onClose: () => void }): ReactNode {
  return (
    <Modal.Root
      opened
      onClose={onClose}
      size={620}
      padding={0}
      yOffset="10dvh"
      radius="md"
      transitionProps={{ duration: 0 }}
    >
      <Modal.Overlay />
      <Modal.Content aria-label="Search">
        <Results onClose={onClose} />
      </Modal.Content>
    </Modal.Root>
  );
}
