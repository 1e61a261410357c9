// The Send form in a dialog, for one instance.
import { Modal } from "@mantine/core";
import type { ReactNode } from "react";
import { SendForm } from "./SendForm";

export interface SendDialogProps {
  worker: string;
  instanceKey: string;
  /** The program of the instance's run, if one is active. */
  runningProgram?: string;
  opened: boolean;
  onClose: () => void;
}

export function SendDialog({ worker, instanceKey: key, runningProgram, opened, onClose }: SendDialogProps): ReactNode {
  // A message for an active run should not start a new one if that run has just ended.
  const initial = { worker, key, isExistingOnly: runningProgram !== undefined };
  return (
    <Modal opened={opened} onClose={onClose} title={`Send to ${worker}/${key}`} size={680} closeOnClickOutside={false}>
      <SendForm initial={initial} program={runningProgram} />
    </Modal>
  );
}
