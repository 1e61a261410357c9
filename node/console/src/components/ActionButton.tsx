// A button for a change. It checks the permission, can ask first, and offers the equivalent command.
import { Button, Tooltip } from "@mantine/core";
import { Terminal } from "lucide-react";
import { type ReactNode, useState } from "react";
import { usePermissions } from "../api/permissions";
import { type Action, ActionDialog, unavailableReason, useRunAction } from "./action";
import classes from "./components.module.css";
import { CopyIcon } from "./CopyIcon";

export interface ActionButtonProps extends Action {
  primary?: boolean;
  size?: "xs" | "sm";
}

export function ActionButton({ primary, size = "sm", ...action }: ActionButtonProps): ReactNode {
  const { label, icon: Icon, command, confirm, danger } = action;
  const reason = unavailableReason(action, usePermissions());
  const [run, isPending] = useRunAction();
  const [opened, setOpened] = useState(false);
  const start = (): void => (confirm ? setOpened(true) : run(action));
  return (
    <div className={classes.action}>
      <Tooltip label={reason} disabled={!reason}>
        {/* Unlike `disabled`, `aria-disabled` keeps the button focusable, so that its reason can be read. */}
        <Button
          size={size}
          variant={primary ? "filled" : "default"}
          color={danger ? "red" : undefined}
          c={danger && !primary && !reason ? "red" : undefined}
          leftSection={Icon && <Icon size={14} />}
          loading={isPending}
          data-disabled={reason ? true : undefined}
          aria-disabled={reason ? true : undefined}
          aria-description={reason}
          onClick={reason ? undefined : start}
        >
          {label}
        </Button>
      </Tooltip>
      {command && !confirm && (
        <CopyIcon
          value={command}
          label="Copy as command"
          icon={Terminal}
          variant="default"
          c="dimmed"
          size={size === "xs" ? 28 : 32}
        />
      )}
      <ActionDialog action={action} opened={opened} onClose={() => setOpened(false)} />
    </div>
  );
}
