// Asks before an action, and stays open to show its error.
import { Button, Group, Modal, Stack } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import type { ReactNode } from "react";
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
  children,
}: ConfirmDialogProps): ReactNode {
  const action = useMutation({ mutationFn: async () => onConfirm() });
  return (
    <Stack>
      {children && <div>{children}</div>}
      {command && <CommandLine command={command} />}
      <ErrorAlert error={action.error} />
      <Group justify="flex-end" gap={8}>
        <Button variant="default" onClick={onClose}>
          Go back
        </Button>
        <Button
          color={danger ? "red" : undefined}
          disabled={disabled}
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
