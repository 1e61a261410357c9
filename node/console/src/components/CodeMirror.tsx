// Binds a CodeMirror view to React. Screens use it through `Code.tsx`.
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { javascript } from "@codemirror/lang-javascript";
import { json, jsonParseLinter } from "@codemirror/lang-json";
import { bracketMatching, indentOnInput } from "@codemirror/language";
import { linter } from "@codemirror/lint";
import { unifiedMergeView } from "@codemirror/merge";
import { searchKeymap } from "@codemirror/search";
import { Annotation, Compartment, EditorState, type Extension } from "@codemirror/state";
import { Decoration, EditorView, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { type ReactNode, useEffect, useEffectEvent, useRef, useState } from "react";
import { STYLE_NONCE } from "../lib/browser";
import type { Tone } from "../lib/status";
import { codeTheme } from "./codeTheme";

export interface CodeMirrorProps {
  value: string;
  /** The accessible name. */
  label: string;
  language?: "javascript" | "json" | "text";
  /** Makes the text editable. */
  onChange?: (value: string) => void;
  /** Called on Ctrl-Enter. */
  onSubmit?: () => void;
  /** Shows the differences from this text. */
  original?: string;
  /** Lines to mark, counted from 1. */
  highlights?: { line: number; tone?: Tone }[];
  scrollToLine?: number;
  /** Called on a click, or on Enter with the cursor in the line. */
  onLineClick?: (line: number) => void;
  placeholder?: string;
  minHeight?: number | string;
  maxHeight?: number | string;
}

/** Marks the changes that come from props, which must not be reported back. */
const fromProps = Annotation.define<boolean>();
const marks = new Compartment();
const pixels = (size: number | string): string => (typeof size === "number" ? `${size}px` : size);

function extensions(props: CodeMirrorProps): Extension {
  const { label, language = "javascript", original, minHeight = 0, maxHeight = "70dvh" } = props;
  const editable = props.onChange !== undefined;
  return [
    EditorView.cspNonce.of(STYLE_NONCE),
    EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
    EditorView.theme({
      "&": { minHeight: pixels(minHeight), maxHeight: pixels(maxHeight) },
      ".cm-content, .cm-gutters": { cursor: props.onLineClick ? "pointer" : null },
    }),
    EditorState.readOnly.of(!editable),
    codeTheme,
    keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
    language === "javascript" ? javascript({ typescript: true }) : language === "json" ? json() : [],
    editable ? [history(), indentOnInput(), bracketMatching(), placeholder(props.placeholder ?? "")] : [],
    editable && language === "json" ? linter((view) => (view.state.doc.length ? jsonParseLinter()(view) : [])) : [],
    language === "javascript" ? [] : EditorView.lineWrapping,
    original === undefined
      ? []
      : unifiedMergeView({ original, mergeControls: false, gutter: false, collapseUnchanged: { margin: 3 } }),
    marks.of([]),
  ];
}

function markLines(highlights: NonNullable<CodeMirrorProps["highlights"]>): Extension {
  return EditorView.decorations.compute(["doc"], ({ doc }) => {
    const present = highlights.filter(({ line }) => line >= 1 && line <= doc.lines);
    const ranges = present.map(({ line, tone = "accent" }) =>
      Decoration.line({ class: `cm-tone-${tone}` }).range(doc.line(line).from),
    );
    return Decoration.set(ranges, true);
  });
}

/** Scrolls only the view; `scrollIntoView` would also scroll the page. */
function centerLine(view: EditorView, line: number): void {
  view.requestMeasure({
    read: ({ state: { doc }, scrollDOM }) =>
      view.lineBlockAt(doc.line(Math.min(line, doc.lines)).from).top - scrollDOM.clientHeight / 2 + 16,
    write: (top) => view.scrollDOM.scrollTo({ top }),
  });
}

/** Replaces selected text on typing. Chromium would add a style attribute, which the security policy forbids. */
function typeOverSelection({ inputType, data }: InputEvent, view: EditorView): boolean {
  const { state } = view;
  if (inputType !== "insertText" || data === null || state.readOnly || state.selection.main.empty) return false;
  view.dispatch(state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
  return true;
}

/** Connects events to the latest props. */
function handlers(latest: () => CodeMirrorProps): Extension {
  const choose = (view: EditorView, position: number): boolean => {
    const { onLineClick } = latest();
    onLineClick?.(view.state.doc.lineAt(position).number);
    return onLineClick !== undefined;
  };
  const submit = (): boolean => {
    latest().onSubmit?.();
    return true;
  };
  return [
    keymap.of([
      { key: "Mod-Enter", run: submit },
      { key: "Enter", run: (view) => choose(view, view.state.selection.main.head) },
    ]),
    lineNumbers({ domEventHandlers: { click: (view, line) => choose(view, line.from) } }),
    EditorView.domEventHandlers({
      beforeinput: typeOverSelection,
      click: (event, view) => choose(view, view.posAtCoords(event, false)),
    }),
    EditorView.updateListener.of(({ docChanged, transactions, state }) => {
      if (docChanged && !transactions.some((change) => change.annotation(fromProps)))
        latest().onChange?.(state.doc.toString());
    }),
  ];
}

export default function CodeMirror(props: CodeMirrorProps): ReactNode {
  const { value, label, language, original, highlights = [], scrollToLine } = props;
  const parent = useRef<HTMLDivElement>(null);
  const [view, setView] = useState<EditorView>();
  const latest = useEffectEvent(() => props);
  // Unchanged lines are collapsed only when the view is created.
  const compared = original === undefined ? undefined : value;
  const marked = JSON.stringify(highlights);

  useEffect(() => {
    const created = new EditorView({
      parent: parent.current ?? undefined,
      doc: latest().value,
      extensions: [handlers(() => latest()), extensions(latest())],
    });
    setView(created);
    return () => created.destroy();
  }, [label, language, original, compared]);

  useEffect(() => {
    if (!view || view.state.doc.toString() === value) return;
    view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: value }, annotations: fromProps.of(true) });
  }, [view, value]);

  useEffect(() => {
    view?.dispatch({ effects: marks.reconfigure(markLines(latest().highlights ?? [])) });
  }, [view, marked]);

  const shown = props.onChange ? undefined : value;
  useEffect(() => {
    if (!view || !scrollToLine) return;
    centerLine(view, scrollToLine);
    // Until the view is on screen, CodeMirror only estimates the height of a line.
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some((entry) => entry.isIntersecting)) return;
      observer.disconnect();
      requestAnimationFrame(() => centerLine(view, scrollToLine));
    });
    observer.observe(view.dom);
    return () => observer.disconnect();
  }, [view, scrollToLine, shown]);

  return <div ref={parent} style={{ minWidth: 0 }} />;
}
