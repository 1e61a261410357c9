// A menu of changes, with the same checks as `ActionButton`.
import { ActionIcon, Button, Menu, Text } from "@mantine/core";
import { ChevronDown, Ellipsis, Terminal } from "lucide-react";
import { Fragment, type ReactNode, useRef, useState } from "react";
import { usePermissions } from "../api/permissions";
import { notifyError, notifySuccess } from "../api/useAction";
import { copyText } from "../lib/browser";
import { type Action, ActionDialog, unavailableReason, useRunAction } from "./action";

export interface ActionMenuProps {
  label?: string;
  actions: (Action | false | null | undefined)[];
  /** Shows only an icon, for table rows. */
  compact?: boolean;
  /** Further `Menu.Item`s, such as links. */
  children?: ReactNode;
}

function CopyItems({ actions }: { actions: Action[] }): ReactNode {
  // The other actions show their command in their dialog.
  const direct = actions.filter((action) => action.command && !action.confirm);
  const copy = (command = ""): unknown => copyText(command).then(() => notifySuccess("Command copied"), notifyError);
  return direct.map(({ label, command }, index) => (
    <Fragment key={label}>
      {index === 0 && <Menu.Divider />}
      <Menu.Item leftSection={<Terminal size={14} />} c="dimmed" onClick={() => copy(command)}>
        Copy as command: {label}
      </Menu.Item>
    </Fragment>
  ));
}

export function ActionMenu({ label = "More", actions: given, compact, children }: ActionMenuProps): ReactNode {
  const actions = given.flatMap((action) => action || []);
  const permissions = usePermissions();
  const [run, isPending] = useRunAction();
  const [confirming, setConfirming] = useState<string>();
  const confirmed = actions.find((action) => action.label === confirming);
  const target = useRef<HTMLButtonElement>(null);
  const close = (): void => {
    setConfirming(undefined);
    target.current?.focus();
  };
  return (
    <>
      <Menu position="bottom-end">
        <Menu.Target>
          {compact ? (
            <ActionIcon ref={target} variant="subtle" color="gray" aria-label={label} loading={isPending}>
              <Ellipsis size={16} />
            </ActionIcon>
          ) : (
            <Button ref={target} variant="default" rightSection={<ChevronDown size={14} />} loading={isPending}>
              {label}
            </Button>
          )}
        </Menu.Target>
        <Menu.Dropdown miw={180} maw={320}>
          {children}
          {actions.map((action) => {
            const reason = unavailableReason(action, permissions);
            return (
              <Menu.Item
                key={action.label}
                leftSection={action.icon && <action.icon size={14} />}
                c={action.danger && !reason ? "red" : undefined}
                disabled={reason !== undefined}
                onClick={() => (action.confirm ? setConfirming(action.label) : run(action))}
              >
                {action.label}
                {reason && <Text size="xs">{reason}</Text>}
              </Menu.Item>
            );
          })}
          <CopyItems actions={actions} />
        </Menu.Dropdown>
      </Menu>
      {confirmed && <ActionDialog action={confirmed} opened onClose={close} />}
    </>
  );
}
