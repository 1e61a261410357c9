// Tables for `lookUp` in `intl/tables.ts`.

declare const tags: Record<"existing" | "languages" | "subtags" | "successors", string>;
export = tags;
