// Represents a program as a tree of text, with just enough structure to shrink it.

/**
 * A node can be replaced with another of the same sort. A "statement" or an "optional" node can also be removed.
 * @typedef {import("./grammar/scope.mjs").Type | "statement" | "optional" | "binding"} Sort
 * @typedef {{ sort: Sort, text: Text }} Node
 * @typedef {string | number | Node | Text[]} Text
 */

/** @type {(strings: TemplateStringsArray, ...parts: Text[]) => Text[]} */
export function text(strings, ...parts) {
  const joined = [strings[0]];
  for (let index = 0; index < parts.length; index++) joined.push(parts[index], strings[index + 1]);
  return joined;
}

/** @type {(sort: Sort, text: Text) => Node} */
export const node = (sort, text) => ({ sort, text });

/** @type {(...text: Text[]) => Node} */
export const optional = (...text) => node("optional", text);

/** @type {(name: string) => Node} Marks a name that is being declared. */
export const binding = name => node("binding", name);

/** @type {(text: Text) => Node} */
export const line = text => node("statement", [text, "\n"]);

/** @type {(items: Text[]) => Node[]} Each item has its own comma, so that it can be removed. */
export const commaList = items => items.map(item => optional(item, ", "));

/** @type {(part: Text, replacements?: Map<Node, Text>) => string} */
export function render(part, replacements) {
  if (typeof part !== "object") return String(part);
  if (!Array.isArray(part)) return render(replacements?.get(part) ?? part.text, replacements);
  let source = "";
  for (const child of part) source += render(child, replacements);
  return source;
}

/** @type {(part: Text) => Node[]} Lists the nodes in a text, parents first. */
export function nodesOf(part) {
  if (typeof part !== "object") return [];
  return Array.isArray(part) ? part.flatMap(nodesOf) : [part, ...nodesOf(part.text)];
}

/** @param {string} source Rendered text, which is indented and loses its trailing commas. */
export function format(source) {
  let depth = 1;
  const lines = source.replace(/, (?=[)\]}])/g, "").trimEnd().split("\n");
  const indent = content => {
    if (content.startsWith("}")) depth--;
    return "  ".repeat(content.endsWith("{") ? depth++ : depth) + content;
  };
  return lines.map(indent).join("\n");
}
