// An error code and its message on one line, for table cells.
import { Text } from "@mantine/core";
import type { ReactElement, ReactNode } from "react";
import type { Schemas } from "../../api/client";

const MESSAGE_MAX = 400;

interface ErrorLineProps {
  error: Pick<Schemas["ErrorView"], "code" | "message">;
  /** The source location, shown first. */
  at?: ReactNode;
}

export function ErrorLine({ error, at }: ErrorLineProps): ReactElement {
  const message = error.message.slice(0, MESSAGE_MAX);
  return (
    <Text size="sm" truncate title={message}>
      {at && (
        <Text span mr="xs">
          {at}{" "}
        </Text>
      )}
      <Text span c="red" className="mono">
        {error.code}
      </Text>{" "}
      {message}
    </Text>
  );
}
