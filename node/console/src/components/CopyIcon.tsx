// A button that copies text to the clipboard.
import { ActionIcon, type ActionIconProps, Tooltip } from "@mantine/core";
import { useTimeout } from "@mantine/hooks";
import { Check, Copy, type LucideIcon } from "lucide-react";
import { type ReactNode, useState } from "react";
import { notifyError } from "../api/useAction";
import { copyText } from "../lib/browser";

export interface CopyIconProps extends ActionIconProps {
  /** Pass a function if the text is expensive to compute. */
  value: string | (() => string);
  label?: string;
  icon?: LucideIcon;
}

export function CopyIcon({ value, label = "Copy", icon: Icon = Copy, ...rest }: CopyIconProps): ReactNode {
  const [copied, setCopied] = useState(false);
  const reset = useTimeout(() => setCopied(false), 1500);
  const copy = async (): Promise<void> => {
    await copyText(typeof value === "string" ? value : value());
    setCopied(true);
    reset.start();
  };
  return (
    <Tooltip label={copied ? "Copied" : label}>
      <ActionIcon
        variant="subtle"
        color="gray"
        size={24}
        aria-label={label}
        onClick={() => copy().catch(notifyError)}
        {...rest}
      >
        {copied ? <Check size={14} /> : <Icon size={14} />}
      </ActionIcon>
    </Tooltip>
  );
}
