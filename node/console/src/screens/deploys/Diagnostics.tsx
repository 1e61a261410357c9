// The compiler's errors and warnings, each with a link to its line in the editor.
import { Alert, Button, Stack } from "@mantine/core";
import { CircleAlert, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import { ErrorCode } from "../../components/ErrorCode";
import classes from "./deploys.module.css";
import { type Location, parseLocation } from "./plan";

/** Returns the line that a rendered diagnostic points at. */
export function locate(diagnostic: string): Location | undefined {
  return parseLocation(/^\s*--> (.+:\d+):\d+$/m.exec(diagnostic)?.[1]);
}

export interface DiagnosticsProps {
  title: string;
  isWarning?: boolean;
  diagnostics: string[];
  onShow: (location: Location) => void;
}

export function Diagnostics({ title, isWarning, diagnostics, onShow }: DiagnosticsProps): ReactNode {
  if (diagnostics.length === 0) return null;
  const Icon = isWarning ? TriangleAlert : CircleAlert;
  return (
    <Alert
      color={isWarning ? "yellow" : "red"}
      title={title}
      icon={<Icon size={16} />}
      styles={{ body: { minWidth: 0 } }}
    >
      <Stack gap="sm">
        {diagnostics.map((text, index) => {
          const location = locate(text);
          const code = /^\w+\[(\w+)\]/.exec(text)?.[1];
          return (
            <div key={index}>
              <pre className={`${classes.diagnostic} mono`} tabIndex={0}>
                {text}
              </pre>
              {location && (
                <Button size="compact-xs" variant="default" h={24} mr={8} onClick={() => onShow(location)}>
                  Go to line {location.line}
                </Button>
              )}
              {code && <ErrorCode code={code} />}
            </div>
          );
        })}
      </Stack>
    </Alert>
  );
}
