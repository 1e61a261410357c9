// An error code and its message on one line, for table cells.
import { Text } from "@mantine/core";
import type { ReactElement } from "react";
import type { Schemas } from "../../api/client";

const MESSAGE_MAX = 400;

export function ErrorLine({ error }: { error: Pick<Schemas["ErrorView"], "code" | "message"> }): ReactElement {
  const message = error.message.slice(0, MESSAGE_MAX);
  return (
    <Text size="sm" truncate title={message}>
      <Text span c="red" className="mono">
        {error.code}
      </Text>{" "}
      {message}
    </Text>
  );
}
