// The warnings and notes of a deploy or rollback, which include the results of its rehearsal.
import { Alert } from "@mantine/core";
import { Info, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";

const LINES = { message: { whiteSpace: "pre-wrap" } } as const;

export function Remarks({ warnings = [], notes = [] }: { warnings?: string[]; notes?: string[] }): ReactNode {
  return (
    <>
      {warnings.map((text) => (
        <Alert key={text} color="yellow" icon={<TriangleAlert size={16} />} styles={LINES}>
          {text}
        </Alert>
      ))}
      {notes.map((text) => (
        <Alert key={text} color="gray" icon={<Info size={16} />} styles={LINES}>
          {text}
        </Alert>
      ))}
    </>
  );
}
