// Inputs that each edit one search parameter of the URL.
import { Button, type ComboboxItem, Select, TextInput } from "@mantine/core";
import { useDebouncedCallback } from "@mantine/hooks";
import { X } from "lucide-react";
import { type ReactElement, useState } from "react";
import { useUrlState } from "../../../lib/navigation";
import { exactOptionFirst } from "../../../lib/options";

const TYPING_MS = 350;

interface FilterProps {
  /** The name of the search parameter. */
  param: string;
  label: string;
  width?: number;
}

interface SelectFilterProps extends FilterProps {
  options: (string | ComboboxItem)[];
  placeholder: string;
  /** The value to use if the URL has none. With a fallback, the filter cannot be cleared. */
  fallback?: string;
}

/** A filter with fixed choices. A value from the URL is offered even if it is not among them. */
export function SelectFilter(props: SelectFilterProps): ReactElement {
  const { param, label, width = 150, options, placeholder, fallback } = props;
  const [params, setParams] = useUrlState();
  const value = params[param] || fallback;
  const items = options.map((item) => (typeof item === "string" ? { value: item, label: item } : item));
  if (value && !items.some((item) => item.value === value)) items.push({ value, label: value });
  return (
    <Select
      aria-label={label}
      placeholder={placeholder}
      data={items}
      value={value ?? null}
      onChange={(next) => setParams({ [param]: next })}
      clearable={!fallback}
      allowDeselect={!fallback}
      clearButtonProps={{ "aria-label": `Clear ${label.toLowerCase()}` }}
      searchable={items.length > 12}
      filter={exactOptionFirst}
      nothingFoundMessage="No choices"
      comboboxProps={{ width: "max-content", position: "bottom-start" }}
      flex={`1 1 ${width}px`}
      maw={width * 1.5}
    />
  );
}

/** A free-text filter, which applies after a pause in typing. */
export function TextFilter({ param, label, width = 130 }: FilterProps): ReactElement {
  const [params, setParams] = useUrlState();
  const [draft, setDraft] = useState<string>();
  const apply = useDebouncedCallback((text: string) => setParams({ [param]: text }, { replace: true }), TYPING_MS);
  if (draft === (params[param] ?? "")) setDraft(undefined);
  return (
    <TextInput
      aria-label={label}
      placeholder={label}
      value={draft ?? params[param] ?? ""}
      onChange={(event) => {
        setDraft(event.currentTarget.value);
        apply(event.currentTarget.value);
      }}
      onBlur={apply.flush}
      spellCheck={false}
      autoComplete="off"
      flex={`1 1 ${width}px`}
      maw={width * 1.7}
    />
  );
}

/** A button that removes the given search parameters. Shows nothing if none is set. */
export function ClearFilters({ names }: { names: string[] }): ReactElement | null {
  const [params, setParams] = useUrlState();
  if (!names.some((name) => params[name])) return null;
  return (
    <Button
      variant="subtle"
      color="gray"
      px="xs"
      leftSection={<X size={14} />}
      onClick={() => setParams(Object.fromEntries(names.map((name) => [name, null])))}
    >
      Clear filters
    </Button>
  );
}
