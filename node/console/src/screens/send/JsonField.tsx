// A labelled JSON editor, and the means to send its text unchanged.
import { Input } from "@mantine/core";
import type { ReactNode } from "react";
import { type CodeEditorProps, JsonEditor } from "../../components/Code";
import { parseJson } from "../../lib/json";

/** Returns request options that send `json` as typed. Parsing it first would silently round large integers. */
export function verbatim(json: string): { body: never; bodySerializer: () => string } {
  return { body: json as never, bodySerializer: () => json };
}

export function JsonField({
  description,
  ...editor
}: Omit<CodeEditorProps, "language"> & { description?: string }): ReactNode {
  const error = editor.value.trim() ? parseJson(editor.value).error : undefined;
  return (
    <Input.Wrapper
      label={editor.label}
      labelElement="div"
      description={description}
      error={error && `Invalid JSON: ${error}`}
    >
      <div style={{ margin: "4px 0" }}>
        <JsonEditor maxHeight={360} {...editor} />
      </div>
    </Input.Wrapper>
  );
}
