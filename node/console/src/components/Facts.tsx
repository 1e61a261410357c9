// A list of labelled values.
import type { ReactNode } from "react";
import classes from "./components.module.css";

export interface Fact {
  label: string;
  value: ReactNode;
}

export interface FactsProps {
  /** Falsy items and items without a value are left out. */
  items: (Fact | false | null | undefined | "" | 0)[];
  /** `grid` puts each label above its value, `rows` beside it. */
  layout?: "grid" | "rows";
}

export function Facts({ items, layout = "grid" }: FactsProps): ReactNode {
  const facts = items.flatMap((item) =>
    item && item.value != null && item.value !== false && item.value !== "" ? item : [],
  );
  return (
    <dl className={classes.facts} data-layout={layout}>
      {facts.map(({ label, value }) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
