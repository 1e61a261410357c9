// Shows a failed request: its code, description, hint and compiler diagnostics.
import { Alert, Button, Group, Stack, Text } from "@mantine/core";
import { Archive, CircleAlert } from "lucide-react";
import type { ReactNode } from "react";
import { toProblem } from "../api/errors";
import { previewJson } from "../lib/json";
import classes from "./components.module.css";
import { ErrorCode } from "./ErrorCode";

export interface ErrorAlertProps {
  /** Anything that was thrown, or a problem object. Nothing is shown for `null` and `undefined`. */
  error: unknown;
  onRetry?: () => unknown;
}

/** Shows a message from the node as text, with the parts between backticks in a monospaced font. */
export function ErrorText({ text }: { text: string }): ReactNode {
  return text.split(/`([^`\n]+)`/).map((part, index) =>
    index % 2 ? (
      <code key={index} className="mono">
        {part}
      </code>
    ) : (
      part
    ),
  );
}

const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export function ErrorAlert({ error, onRetry }: ErrorAlertProps): ReactNode {
  if (error == null) return null;
  const { status, code, title, detail, hint, diagnostics = [], stack = [], value } = toProblem(error);
  const isPruned = status === 410;
  return (
    <Alert
      color={isPruned ? "yellow" : "red"}
      icon={isPruned ? <Archive size={16} /> : <CircleAlert size={16} />}
      title={isPruned ? "No longer retained" : capitalize(title)}
    >
      <Stack gap={6}>
        <Text inherit style={{ whiteSpace: "pre-wrap" }}>
          <ErrorText text={detail} />
        </Text>
        {hint && (
          <Text inherit>
            <b>Hint:</b> <ErrorText text={hint} />
          </Text>
        )}
        {value !== undefined && <code className="mono">{previewJson(value, 600)}</code>}
        {stack.length > 0 && (
          <pre className={`${classes.diagnostics} mono`} tabIndex={0}>
            {stack.map((frame) => `at ${frame.function} (${frame.file}:${frame.line}:${frame.column})`).join("\n")}
          </pre>
        )}
        {diagnostics.length > 0 && (
          <pre className={`${classes.diagnostics} mono`} tabIndex={0}>
            {diagnostics.join("\n")}
          </pre>
        )}
        {(code || onRetry) && (
          <Group gap="sm">
            {onRetry && (
              <Button variant="default" size="xs" onClick={() => void onRetry()}>
                Try again
              </Button>
            )}
            {code && <ErrorCode code={code} />}
          </Group>
        )}
      </Stack>
    </Alert>
  );
}
