// The Mantine theme: compact controls, and colours that meet WCAG AA.
import { createTheme, type CSSVariablesResolver, mergeThemeOverrides } from "@mantine/core";
import { HUES, NEUTRALS, type Scheme } from "../lib/palette";

const INSTANT = { transitionProps: { duration: 0 } };
const CLOSE = { closeButtonProps: { "aria-label": "Close" } };
const CLEAR = { clearButtonProps: { "aria-label": "Clear" } };

const defaultProps: Record<string, object> = {
  Alert: { radius: "md", p: "sm" },
  Badge: { variant: "light", radius: "sm" },
  Card: { withBorder: true, radius: "md" },
  Checkbox: { radius: 4 },
  Drawer: { ...CLOSE, ...INSTANT, position: "right" },
  // A `header` element would be a second banner landmark.
  DrawerHeader: { component: "div" },
  Menu: { ...INSTANT, shadow: "md", withInitialFocusPlaceholder: false },
  Modal: { ...CLOSE, ...INSTANT, radius: "md" },
  ModalHeader: { component: "div" },
  MultiSelect: CLEAR,
  Notification: { ...CLOSE, withBorder: true },
  Popover: { ...INSTANT, shadow: "md" },
  Select: CLEAR,
  Tooltip: { ...INSTANT, multiline: true, maw: 360, fz: "xs", events: { hover: true, focus: true, touch: true } },
};

export const theme = mergeThemeOverrides(
  createTheme({
    primaryColor: "indigo",
    black: NEUTRALS.light.text,
    colors: {
      dark: [
        "#e3e6ec",
        "#c3c9d4",
        "#9ea6b5",
        "#7d8594",
        "#363c48",
        "#282d36",
        "#20242c",
        "#171a20",
        "#13151a",
        "#0f1115",
      ],
      gray: [
        "#f7f8fa",
        "#f1f2f5",
        "#e9ebef",
        "#e2e4ea",
        "#cdd1da",
        "#a4aab7",
        "#5b6270",
        "#4b5260",
        "#323742",
        "#1b1e25",
      ],
    },
    fontFamily: "Inter, system-ui, sans-serif",
    fontFamilyMonospace: 'ui-monospace, "SF Mono", Menlo, Consolas, "DejaVu Sans Mono", monospace',
    fontSizes: { xs: "0.75rem", sm: "0.8125rem", md: "0.875rem", lg: "1rem", xl: "1.125rem" },
    headings: {
      fontWeight: "600",
      sizes: {
        h1: { fontSize: "1.375rem", lineHeight: "1.4" },
        h2: { fontSize: "0.9375rem", lineHeight: "1.4" },
        h3: { fontSize: "0.875rem", lineHeight: "1.4" },
        h4: { fontSize: "0.8125rem", lineHeight: "1.4" },
      },
    },
    radius: { sm: "0.375rem", md: "0.5rem" },
    defaultRadius: "sm",
    cursorType: "pointer",
    respectReducedMotion: true,
  }),
  {
    components: Object.fromEntries(
      Object.entries(defaultProps).map(([name, props]) => [name, { defaultProps: props }]),
    ),
  },
);

function variables(scheme: Scheme): Record<string, string> {
  const neutral = NEUTRALS[scheme];
  const hues = Object.entries(HUES).flatMap(([name, hue]) =>
    Object.entries({
      text: hue[scheme],
      outline: hue[scheme],
      filled: hue.fill,
      "filled-hover": hue.light,
      light: `color-mix(in srgb, ${hue.mark} ${scheme === "light" ? 11 : 17}%, ${neutral.surface})`,
      "light-hover": `color-mix(in srgb, ${hue.mark} ${scheme === "light" ? 17 : 24}%, ${neutral.surface})`,
      "light-color": hue[scheme],
    }).map(([variant, color]) => [`--mantine-color-${name}-${variant}`, color]),
  );
  return {
    ...Object.fromEntries(hues),
    "--app-canvas": neutral.canvas,
    "--app-surface": neutral.surface,
    "--app-subtle": neutral.subtle,
    "--app-border": neutral.border,
    "--mantine-color-dimmed": neutral.dimmed,
    "--mantine-color-placeholder": neutral.dimmed,
    "--mantine-color-anchor": HUES.indigo[scheme],
    "--mantine-color-error": HUES.red[scheme],
  };
}

export const cssVariables: CSSVariablesResolver = () => ({
  variables: {},
  light: variables("light"),
  dark: variables("dark"),
});
