// CodeMirror's appearance. It uses the theme's CSS variables, and so follows the colour scheme.
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { TONE_COLORS } from "../lib/status";

const text = (hue: string): string => `var(--mantine-color-${hue}-text)`;
const tint = (hue: string): string => `var(--mantine-color-${hue}-light)`;
const DIMMED = "var(--mantine-color-dimmed)";
const BORDER = "1px solid var(--app-border)";

const syntax = HighlightStyle.define([
  { tag: [tags.keyword, tags.bool, tags.null], color: text("grape") },
  { tag: [tags.string, tags.regexp], color: text("green") },
  { tag: tags.number, color: text("blue") },
  { tag: [tags.function(tags.variableName), tags.function(tags.propertyName)], color: text("indigo") },
  { tag: [tags.typeName, tags.className], color: text("teal") },
  { tag: tags.comment, color: text("gray"), fontStyle: "italic" },
]);

const marks = Object.entries(TONE_COLORS).map(([tone, hue]) => [
  `.cm-line.cm-tone-${tone}`,
  { background: tint(hue), boxShadow: `inset 3px 0 ${text(hue)}` },
]);

const sign = (content: string, hue: string): Record<string, string> => ({
  content: `"${content}"`,
  position: "absolute",
  left: "5px",
  color: text(hue),
});

const changedText = (hue: string): Record<string, string> => ({
  background: `color-mix(in srgb, ${text(hue)} 16%, transparent)`,
  color: "var(--mantine-color-text)",
});

const layout = EditorView.theme({
  "&": {
    background: "var(--app-surface)",
    border: BORDER,
    borderRadius: "var(--mantine-radius-sm)",
    overflow: "hidden",
  },
  "&.cm-focused": { outline: "2px solid var(--mantine-color-anchor)", outlineOffset: "-1px" },
  ".cm-scroller": {
    flexGrow: 1,
    fontFamily: "var(--mantine-font-family-monospace)",
    fontSize: "0.78rem",
    lineHeight: "20px",
  },
  "& .cm-scroller .cm-content": { caretColor: "var(--mantine-color-text)", padding: "6px 0" },
  ".cm-line, .cm-deletedLine": { position: "relative", padding: "0 8px 0 16px" },
  "& .cm-scroller .cm-gutters": { background: "var(--app-canvas)", color: DIMMED, borderRight: BORDER },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "34px", padding: "0 8px" },
  ".cm-placeholder": { color: DIMMED },
  "& .cm-tooltip, & .cm-panels": { background: "var(--app-subtle)", color: "inherit", border: BORDER },
  ".cm-textfield, & .cm-panel .cm-button": { background: "var(--app-surface)", border: BORDER, color: "inherit" },
  "& .cm-content .cm-searchMatch": { background: tint("yellow"), outline: `1px solid ${text("yellow")}` },
  "&.cm-merge-b .cm-content .cm-changedLine": { background: tint("green") },
  "&.cm-merge-b .cm-content .cm-changedLine::before": sign("+", "green"),
  "& .cm-content .cm-deletedChunk": { background: tint("red"), padding: 0 },
  "& .cm-content .cm-deletedLine::before": sign("−", "red"),
  // Syntax colours lack contrast on the stronger background of changed words.
  "& .cm-content .cm-deletedChunk .cm-deletedText": changedText("red"),
  "&.cm-merge-b .cm-content .cm-changedText": changedText("green"),
  ".cm-content .cm-deletedText *, .cm-content .cm-changedText *": { color: "inherit" },
  "& .cm-content .cm-collapsedLines": { background: "var(--app-subtle)", color: DIMMED, padding: "2px 16px" },
  "& .cm-content .cm-collapsedLines::before, & .cm-content .cm-collapsedLines::after": { content: "none" },
  ...Object.fromEntries(marks),
});

export const codeTheme: Extension = [layout, syntaxHighlighting(syntax)];
