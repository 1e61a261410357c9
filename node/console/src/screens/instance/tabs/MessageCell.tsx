// A message body in a table: one line that opens the whole value.
import { ActionIcon, Group, Modal, Text } from "@mantine/core";
import { Maximize2 } from "lucide-react";
import { type ReactNode, useState } from "react";
import { JsonPreview, JsonView } from "../../../components/JsonView";

export function MessageCell({ message }: { message: unknown }): ReactNode {
  const [opened, setOpened] = useState(false);
  return (
    <Group gap={6} wrap="nowrap">
      <ActionIcon
        variant="subtle"
        color="gray"
        size={24}
        aria-label="Show the whole message"
        onClick={() => setOpened(true)}
      >
        <Maximize2 size={13} />
      </ActionIcon>
      <Text inherit truncate>
        <JsonPreview value={message} maxLength={240} />
      </Text>
      <Modal opened={opened} onClose={() => setOpened(false)} title="Message" size="lg">
        <JsonView value={message} label="Message" depth={3} />
      </Modal>
    </Group>
  );
}
