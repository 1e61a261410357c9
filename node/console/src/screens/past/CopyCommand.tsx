// The "Copy as command" button of a view or a read-only operation.
import { Terminal } from "lucide-react";
import type { ReactNode } from "react";
import { CopyIcon } from "../../components/CopyIcon";

/** `of` names what the command does, since a screen has several of these buttons. */
export function CopyCommand({ command, of }: { command: string; of: string }): ReactNode {
  return <CopyIcon icon={Terminal} value={command} label={`Copy as command: ${of}`} />;
}
