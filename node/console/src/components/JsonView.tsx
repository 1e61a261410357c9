// Shows JSON as text. The tree renders only what is unfolded, so that the size of a value does not matter.
import { ChevronDown, ChevronRight } from "lucide-react";
import { type ReactNode, useMemo, useState } from "react";
import { formatCount, plural } from "../lib/format";
import { prettyJson, previewJson } from "../lib/json";
import { CopyIcon } from "./CopyIcon";
import classes from "./JsonView.module.css";

const PAGE_ENTRIES = 100;
const PAGE_CHARACTERS = 400;
/** Objects and arrays with more entries start folded. */
const MAX_UNFOLDED = 30;

export type JsonPath = (string | number)[];

interface NodeProps<Value> {
  name?: string;
  value: Value;
  /** The number of levels that start unfolded. */
  depth: number;
  path: JsonPath;
  action?: JsonViewProps["action"];
}

function Leaf({ name, value, path, action }: NodeProps<unknown>): ReactNode {
  const [limit, setLimit] = useState(PAGE_CHARACTERS);
  const hidden = typeof value === "string" ? value.length - limit : 0;
  return (
    <div className={name === undefined ? undefined : classes.leaf}>
      {name !== undefined && `${name}: `}
      <span className={classes.value} data-type={typeof value}>
        {JSON.stringify(typeof value === "string" ? value.slice(0, limit) : value) ?? "undefined"}
      </span>
      {hidden > 0 && (
        <button type="button" className={classes.more} onClick={() => setLimit(limit + Math.min(limit * 4, 50_000))}>
          Show more ({plural(hidden, "character")} left)
        </button>
      )}
      {action && <span className={classes.action}>{action(path)}</span>}
    </div>
  );
}

function Branch({ name, value, depth, path, action }: NodeProps<object>): ReactNode {
  const keys = useMemo(() => (Array.isArray(value) ? undefined : Object.keys(value)), [value]);
  const size = keys?.length ?? (value as unknown[]).length;
  const [toggled, setToggled] = useState<boolean>();
  const [limit, setLimit] = useState(PAGE_ENTRIES);
  if (size === 0) return <Leaf name={name} value={value} depth={0} path={path} action={action} />;
  const isOpen = toggled ?? (depth > 0 && size <= MAX_UNFOLDED);
  const count = plural(size, keys ? "field" : "item");
  const entry = (_: unknown, index: number): ReactNode => {
    const key = keys?.[index] ?? String(index);
    const shown = key.length > PAGE_CHARACTERS ? `${key.slice(0, PAGE_CHARACTERS)}…` : key;
    return (
      <Node
        key={key}
        name={shown}
        value={(value as Record<string, unknown>)[key]}
        depth={depth - 1}
        path={[...path, keys ? key : index]}
        action={action}
      />
    );
  };
  return (
    <div>
      <div className={classes.heading}>
        <button type="button" className={classes.toggle} aria-expanded={isOpen} onClick={() => setToggled(!isOpen)}>
          {isOpen ? <ChevronDown size={12} /> : <ChevronRight size={12} />}
          {name !== undefined && `${name}: `}
          <span className={classes.summary}>{isOpen ? count : `${count} ${previewJson(value, 80)}`}</span>
        </button>
        {action && <span className={classes.action}>{action(path)}</span>}
      </div>
      {isOpen && (
        <div className={classes.children}>
          {Array.from({ length: Math.min(size, limit) }, entry)}
          {size > limit && (
            <button type="button" className={classes.more} onClick={() => setLimit(limit + PAGE_ENTRIES)}>
              Show more ({formatCount(size - limit)} left)
            </button>
          )}
        </div>
      )}
    </div>
  );
}

function Node({ value, ...rest }: NodeProps<unknown>): ReactNode {
  return typeof value === "object" && value !== null ? (
    <Branch value={value} {...rest} />
  ) : (
    <Leaf value={value} {...rest} />
  );
}

export interface JsonViewProps {
  value: unknown;
  label?: string;
  /** The number of levels that start unfolded. */
  depth?: number;
  maxHeight?: number | string;
  /** Rendered at the end of each row. The path of the root is empty. */
  action?: (path: JsonPath) => ReactNode;
}

export function JsonView({ value, label = "Value", depth = 2, maxHeight, action }: JsonViewProps): ReactNode {
  return (
    <div className={classes.view} role="group" aria-label={label}>
      <div className={`${classes.tree} mono`} style={{ maxHeight }} tabIndex={maxHeight ? 0 : undefined}>
        <Node value={value} depth={depth} path={[]} action={action} />
      </div>
      <CopyIcon value={() => prettyJson(value)} label="Copy JSON" pos="absolute" top={0} right={0} />
    </div>
  );
}

/** One line of JSON. */
export function JsonPreview({ value, maxLength }: { value: unknown; maxLength?: number }): ReactNode {
  const text = useMemo(() => previewJson(value, maxLength), [value, maxLength]);
  return (
    <span className="mono" title={text} style={{ overflowWrap: "anywhere" }}>
      {text}
    </span>
  );
}
