// What action buttons and action menus share: the permission check, the confirmation and the pending state.
import { useMutation } from "@tanstack/react-query";
import type { LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { type Permission, permissionName, type Permissions } from "../api/permissions";
import { ConfirmDialog } from "./ConfirmDialog";

export interface Action {
  label: string;
  icon?: LucideIcon;
  permission: Permission;
  /** The worker that the action concerns. Without one, the permission must cover the namespace. */
  worker?: string;
  /** The equivalent shell command. */
  command?: string;
  /** Runs the action. Errors appear in the dialog if there is one; otherwise this function must report them. */
  onAction: () => unknown;
  confirm?: {
    title: ReactNode;
    body?: ReactNode;
    confirmLabel?: string;
    disabled?: boolean;
    phrase?: string;
    size?: string | number;
  };
  /** Disables the action and says why. */
  disabledReason?: string | false | null;
  danger?: boolean;
}

/** Returns why an action is unavailable, if it is. */
export function unavailableReason(action: Action, { can }: Permissions): string | undefined {
  const { permission, worker, disabledReason } = action;
  if (!can(permission, worker)) return `Requires the permission ${permissionName(permission, worker)}`;
  return disabledReason || undefined;
}

/** Returns a function that runs an action without confirmation, and whether it is still running. */
export function useRunAction(): [(action: Action) => void, boolean] {
  const { mutate, isPending } = useMutation({ mutationFn: async (action: Action) => action.onAction() });
  return [mutate, isPending];
}

export function ActionDialog({
  action,
  opened,
  onClose,
}: {
  action: Action;
  opened: boolean;
  onClose: () => void;
}): ReactNode {
  const { label, confirm, command, danger, onAction } = action;
  if (!confirm) return null;
  const { body, confirmLabel = label, ...rest } = confirm;
  return (
    <ConfirmDialog {...rest} {...{ opened, onClose, confirmLabel, command, danger }} onConfirm={onAction}>
      {body}
    </ConfirmDialog>
  );
}
