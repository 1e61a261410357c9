// The console's colours in both themes. Every text colour has a contrast of at least 4.5:1 on every background.

export type Scheme = "light" | "dark";

export const NEUTRALS = {
  light: {
    canvas: "#f7f8fa",
    surface: "#ffffff",
    subtle: "#f1f2f5",
    border: "#e2e4ea",
    text: "#1b1e25",
    dimmed: "#5b6270",
  },
  dark: {
    canvas: "#0f1115",
    surface: "#171a20",
    subtle: "#20242c",
    border: "#2c313b",
    text: "#e3e6ec",
    dimmed: "#9ea6b5",
  },
} as const;

/** For each hue: the fill behind white text, the text colour in each theme, and the colour of marks and tints. */
export const HUES = {
  indigo: { fill: "#4f52d9", light: "#4346c6", dark: "#a9b0ff", mark: "#6a6df0" },
  blue: { fill: "#1766c9", light: "#1258b0", dark: "#86bcff", mark: "#3386ee" },
  green: { fill: "#18793f", light: "#136636", dark: "#6fd79a", mark: "#22a15a" },
  yellow: { fill: "#96590a", light: "#804b00", dark: "#f3c062", mark: "#cf8400" },
  red: { fill: "#c92a34", light: "#ad1f29", dark: "#ff9da1", mark: "#e5484d" },
  gray: { fill: "#5b6270", light: "#4b5260", dark: "#b9c0cc", mark: "#838b9a" },
  teal: { fill: "#0b7571", light: "#086360", dark: "#62d6cf", mark: "#12a09a" },
  grape: { fill: "#9636b5", light: "#8429a1", dark: "#e0a8f5", mark: "#b45ad4" },
} as const;
