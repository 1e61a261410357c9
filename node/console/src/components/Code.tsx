// Source views, editors and diffs. CodeMirror loads when the first of them is shown.
import { Skeleton } from "@mantine/core";
import { type ReactNode, Suspense } from "react";
import type { CodeMirrorProps } from "./CodeMirror";
import { lazyPart } from "./lazyPart";

const CodeMirror = lazyPart(() => import("./CodeMirror"));

type Common = Pick<CodeMirrorProps, "label" | "language" | "maxHeight">;
export type CodeViewProps = Common & { code: string } & Pick<
    CodeMirrorProps,
    "highlights" | "scrollToLine" | "onLineClick"
  >;
export type CodeEditorProps = Common & { value: string; onChange: (value: string) => void } & Pick<
    CodeMirrorProps,
    "minHeight" | "placeholder" | "onSubmit" | "highlights" | "scrollToLine"
  >;
export type DiffViewProps = Common & { before: string; after: string };

function Lazy(props: CodeMirrorProps): ReactNode {
  return (
    <Suspense fallback={<Skeleton height={props.minHeight ?? 120} aria-busy />}>
      <CodeMirror {...props} />
    </Suspense>
  );
}

export function CodeView({ code, ...rest }: CodeViewProps): ReactNode {
  return <Lazy value={code} {...rest} />;
}

export function CodeEditor({ minHeight = 120, ...rest }: CodeEditorProps): ReactNode {
  return <Lazy minHeight={minHeight} {...rest} />;
}

export function JsonEditor(props: Omit<CodeEditorProps, "language">): ReactNode {
  return <CodeEditor language="json" {...props} />;
}

/** A unified diff in which long unchanged parts are collapsed. */
export function DiffView({ before, after, ...rest }: DiffViewProps): ReactNode {
  return <Lazy value={after} original={before} {...rest} />;
}
