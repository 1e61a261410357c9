// Searches the choices of a drop-down list.
import { defaultOptionsFilter, type OptionsFilter } from "@mantine/core";

/** Keeps the choices that contain the text, with an exact match first. */
export const exactOptionFirst: OptionsFilter = (input) => {
  const text = input.search.trim().toLowerCase();
  const rank = (item: (typeof input.options)[number]): number =>
    "value" in item && item.value.toLowerCase() === text ? 0 : 1;
  return (defaultOptionsFilter(input) as typeof input.options).toSorted((a, b) => rank(a) - rank(b));
};
