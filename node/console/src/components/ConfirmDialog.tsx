// Asks before an action, and stays open to show its error.
import { Button, Group, Modal, Stack, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { CommandLine } from "./CommandLine";
import { ErrorAlert } from "./ErrorAlert";

export interface ConfirmDialogProps {
  opened: boolean;
  onClose: () => void;
  title: ReactNode;
  confirmLabel: string;
  /** The dialog closes when the returned promise resolves. */
  onConfirm: () => unknown;
  command?: string;
  danger?: boolean;
  disabled?: boolean;
  /** Text that the user must type first, for an action that destroys data. */
  phrase?: string;
  size?: string | number;
  children?: ReactNode;
}

function Form({
  onClose,
  confirmLabel,
  onConfirm,
  command,
  danger,
  disabled,
  phrase,
  children,
}: ConfirmDialogProps): ReactNode {
  const action = useMutation({ mutationFn: async () => onConfirm() });
  const [typed, setTyped] = useState("");
  return (
    <Stack>
      {children && <div>{children}</div>}
      {command && <CommandLine command={command} />}
      {phrase !== undefined && (
        <TextInput
          label={
            <>
              Type{" "}
              <code className="mono" style={{ whiteSpace: "pre-wrap", overflowWrap: "anywhere" }}>
                {phrase}
              </code>{" "}
              to confirm
            </>
          }
          autoComplete="off"
          spellCheck={false}
          data-autofocus
          value={typed}
          onChange={(event) => setTyped(event.currentTarget.value)}
        />
      )}
      <ErrorAlert error={action.error} />
      <Group justify="flex-end" gap={8}>
        <Button variant="default" onClick={onClose}>
          Go back
        </Button>
        <Button
          color={danger ? "red" : undefined}
          disabled={disabled || (phrase !== undefined && typed !== phrase)}
          loading={action.isPending}
          onClick={() => action.mutate(undefined, { onSuccess: onClose })}
        >
          {confirmLabel}
        </Button>
      </Group>
    </Stack>
  );
}

export function ConfirmDialog(props: ConfirmDialogProps): ReactNode {
  const { opened, onClose, title, size = 520 } = props;
  return (
    <Modal opened={opened} onClose={onClose} title={title} size={size}>
      <Form {...props} />
    </Modal>
  );
}
