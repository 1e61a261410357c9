// The field for an expression on the state after each step.
import { TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import { pathExpression } from "./expressions";

export const EXPRESSION_HELP = "s is the state. w has states, step (the turn number), time, input, from and failed.";

/** Returns an expression for the first number in the state, as an example that fits the instance. */
export function exampleExpression([state]: unknown[]): string {
  if (typeof state === "number") return "s";
  const entries = typeof state === "object" && state !== null && !Array.isArray(state) ? Object.entries(state) : [];
  const key = entries.find(([, value]) => typeof value === "number")?.[0];
  return key === undefined ? "w.step" : pathExpression([0, key]);
}

interface Props {
  label: string;
  placeholder: string;
  value: string;
  onChange: (value: string) => void;
  onSubmit: () => void;
}

/** Submits on Enter, unless it is empty. */
export function ExpressionInput({ label, placeholder, value, onChange, onSubmit }: Props): ReactNode {
  return (
    <TextInput
      flex="1 1 240px"
      label={label}
      classNames={{ input: "mono" }}
      spellCheck={false}
      autoComplete="off"
      autoCapitalize="off"
      placeholder={placeholder}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
      onKeyDown={(event) => event.key === "Enter" && value.trim() !== "" && onSubmit()}
    />
  );
}
