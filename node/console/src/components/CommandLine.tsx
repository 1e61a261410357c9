// A shell command with a copy button.
import { Terminal } from "lucide-react";
import type { ReactNode } from "react";
import classes from "./components.module.css";
import { CopyIcon } from "./CopyIcon";

/** From this length on, the command may scroll and must be reachable by keyboard. */
const LONG = 120;

export function CommandLine({ command }: { command: string }): ReactNode {
  return (
    <div className={classes.command}>
      <Terminal size={14} />
      <code className="mono" tabIndex={command.length > LONG ? 0 : undefined}>
        {command}
      </code>
      <CopyIcon value={command} label="Copy as command" />
    </div>
  );
}
